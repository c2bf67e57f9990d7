// The script of all pages. Pages work without it. It adds what needs a script: live updates, local times, durations
// that grow, progress of uploads. "make generate" builds static/app.js from this folder.

import { offerCopying } from "./copy";
import { keepDrafts } from "./drafts";
import { enhanceForm } from "./form";
import { sendOnChoice } from "./instant";
import { follow } from "./live";
import { showEnd } from "./log";
import { loadParts } from "./part";
import { answerPortal } from "./portal";
import { offerSending } from "./samp";
import { enhanceSelection } from "./selection";
import { guardForms } from "./send";
import { count, showLocalTimes } from "./times";
import { watchJob } from "./watch";

keepDrafts();
guardForms();
showLocalTimes(document.body);
count();
setInterval(count, 1000);
follow(document.body.dataset.live);
enhanceForm();
enhanceSelection();
sendOnChoice();
loadParts();
showEnd();
offerSending();
offerCopying();
answerPortal();
void watchJob();
