// embed.js: the elements <consort-form> and <consort-job> for the pages of portals; see docs/portals.md.
// "make generate" builds static/embed.min.js from this folder.
//
// The elements have no shadow tree, so the fonts, colours and rules of the page apply to them. They know no rules for
// values: the server describes the fields, and reports what is wrong.

import { FormElement } from "./form";
import { JobElement } from "./job";
import { logIn, logOut, request, server, user } from "./session";

// :where() has no specificity, so each rule of the page wins.
const rules = `
:where(consort-form, consort-job) { display: block; overflow-wrap: anywhere }
:where(consort-form, consort-job) [hidden] { display: none !important }
:where(consort-form consort-job) { margin-top: 1.5em }
:where(.consort-field) { margin: 0 0 1em; padding: 0; border: 0; min-width: 0 }
:where(.consort-field > :is(label, legend, small)) { display: block; padding: 0 }
:where(.consort-field > :is(label, legend):first-child) { font-weight: bold }
:where(consort-form, consort-job) :where(input, select, textarea, button) { font: inherit; max-width: 100% }
:where(consort-form, consort-job) :where(button) { min-height: 24px }
:where(.consort-field :is(textarea, .consort-long)) { box-sizing: border-box; width: 100% }
:where(.consort-field [type=file]) { margin-block: .25em }
:where(consort-form details, consort-form details[open] > summary) { margin-bottom: 1em }
:where(.consort-error) { margin: .5em 0; font-weight: bold }
:where(.consort-error) { padding-left: .6em; border-left: 4px solid var(--consort-error, #d93025) }
:where(.consort-error:empty) { margin: 0 }
:where(consort-job img) { display: block; max-width: 100%; height: auto; margin-block: .5em }
:where(consort-job pre) { white-space: pre-wrap }
:where(consort-job li) { margin-block: .5em }
:where(consort-job th) { padding-right: 1em; text-align: left }
`;

if (!customElements.get("consort-form")) { // a page may include the script twice
  const sheet = new CSSStyleSheet(); // unlike a <style>, it works under a strict content security policy
  sheet.replaceSync(rules);
  document.adoptedStyleSheets = [...document.adoptedStyleSheets, sheet];

  Object.assign(window, { Consort: { server, user, logIn, logOut, fetch: request } });
  customElements.define("consort-job", JobElement);
  customElements.define("consort-form", FormElement);
}
