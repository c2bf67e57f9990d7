// embed.js: the elements <consort-form> and <consort-job> for the pages of portals; see docs/users/portals.md.
// "make generate" builds static/embed.min.js from this folder.
//
// The elements have no shadow tree, so the fonts, colours and rules of the page apply to them. They know no rules for
// values: the server describes the fields, and reports what is wrong.

import { FormElement } from "./form";
import { JobElement } from "./job";
import { logIn, logOut, request, server, user } from "./session";

if (!customElements.get("consort-form")) { // a page may include the script twice
  Object.assign(window, { Consort: { server, user, logIn, logOut, fetch: request } });
  customElements.define("consort-job", JobElement);
  customElements.define("consort-form", FormElement);
}
