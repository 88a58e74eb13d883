"""The colours for notebooks and matplotlib. `static/page.css` has the same colours for pages."""

from typing import Final

OUTCOMES: Final = {"ok": "#6aa9ec", "fail": "#6c717b", "info": "#e09a12"}
"""Blue, grey and amber, which are distinguishable with all three types of colour blindness."""

FAULT: Final = "#9d8cd6"
