// Links back to the campaign page from which the report was opened. ../lists.js puts its address in the query.

import { element, findAll } from "./dom.js";

const address = new URLSearchParams(location.search).get("campaign");
const campaign = Object.assign(document.createElement("a"), { href: address ?? "" }); // URL.parse needs Safari 18.
// Only a plain path is accepted, so that the link cannot lead to another host or run a script.
if (address && campaign.pathname + campaign.hash === address) {
  for (const header of findAll(document, ".report > header")) {
    header.prepend(element("a.screen.back", { href: campaign.href }, "Back to the campaign"));
  }
}
