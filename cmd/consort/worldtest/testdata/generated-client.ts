// Runs a job with the client that a generator has made from the OpenAPI document. The test compiles it strictly, so it
// also shows that the generated types fit.
import { createJob, getJob, getResult } from "./client";

async function main(): Promise<void> {
  const request = { definition: "probe", run: true, values: { text: "from a generated client", seconds: 0.1 } };
  const refused = await createJob({ body: { ...request, values: { seconds: -1 } } });
  console.log(refused.error?.errors?.map((e) => e.name).join());

  const created = await createJob({ body: request, headers: { "Idempotency-Key": "one" }, throwOnError: true });
  const path = { id: created.data.id };
  let phase = created.data.phase;
  while (phase === "QUEUED" || phase === "EXECUTING") {
    phase = (await getJob({ path, query: { wait: 50 }, throwOnError: true })).data.phase;
  }
  console.log(phase);
  console.log((await getResult({ path: { ...path, result: "answer" }, parseAs: "text", throwOnError: true })).data);
}

void main();
