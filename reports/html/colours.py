"""The colours of pictures in notebooks and in matplotlib. Pages have the same in `static/page.css`."""

from typing import Final

OUTCOMES: Final = {"ok": "#6aa9ec", "fail": "#6c717b", "info": "#e09a12"}
"""Blue, grey and amber, which also differ for readers with any of the three kinds of colour blindness."""

FAULT: Final = "#9d8cd6"
