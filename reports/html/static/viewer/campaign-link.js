// Links back to the campaign page from which the report was opened. ../lists.js puts its address in the query.

import { element, findAll } from "./dom.js";

const address = new URLSearchParams(location.search).get("campaign");
const campaign = address && URL.parse(address, location.href);
if (campaign && campaign.protocol === location.protocol && campaign.host === location.host) {
  for (const header of findAll(document, ".report > header")) {
    header.prepend(element("a.screen.back", { href: campaign.href }, "Back to the campaign"));
  }
}
