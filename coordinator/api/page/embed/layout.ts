// The rules for the layout of the elements.

// :where() has no specificity, so each rule of the page wins.
const rules = `
:where(consort-form, consort-job) { display: block; overflow-wrap: anywhere }
:where(consort-form, consort-job) [hidden] { display: none !important }
:where(consort-form consort-job) { margin-top: 1.5em }
:where(.consort-field) { margin: 0 0 1em }
:where(.consort-field > :is(label, small)) { display: block; width: 100% }
:where(.consort-label) { font-weight: bold }
:where(consort-form, consort-job) :where(input, select, textarea, button) { font: inherit; max-width: 100% }
:where(consort-form, consort-job) :where(button) { min-height: 24px }
:where(.consort-field :is(textarea, .consort-long)) { box-sizing: border-box; width: 100% }
:where(.consort-text) { font-family: monospace }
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

const sheet = new CSSStyleSheet(); // unlike a <style>, it works under a strict content security policy
sheet.replaceSync(rules);

/** addLayout gives the rules to the document or shadow root that contains an element. */
export function addLayout(element: Element): void {
  const root = element.getRootNode();
  if (!(root instanceof Document || root instanceof ShadowRoot) || element.ownerDocument !== document) return;
  if (!root.adoptedStyleSheets.includes(sheet)) root.adoptedStyleSheets = [...root.adoptedStyleSheets, sheet];
}
