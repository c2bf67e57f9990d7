// Starts "consort dev" behind a tunnel, where everybody is a guest until they log in as its owner.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

export async function listen(server) {
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return server.address().port;
}

/** withDev runs steps while "consort dev" runs. They get its address at the near end of a tunnel. */
export async function withDev(data, flags, steps) {
  const args = ["dev", "--data", data, "--http", "127.0.0.1:0", "--sftp", "127.0.0.1:0", ...flags];
  const dev = spawn(process.env.CONSORT_PROGRAM, args, { stdio: ["ignore", "pipe", "ignore"] });
  const ended = once(dev, "exit");
  try {
    const { value: ready } = await createInterface(dev.stdout)[Symbol.asyncIterator]().next();
    const { port } = new URL(ready.match(/http=(\S+)/)[1]);
    const tunnel = net.createServer((near) => {
      const far = net.connect(port, "127.0.0.1");
      for (const end of [near, far]) end.unref().on("error", () => near.destroy());
      near.pipe(far).pipe(near);
    });
    await steps(`http://127.0.0.1:${await listen(tunnel)}`);
  } finally {
    dev.kill();
    await ended;
  }
}

export async function withFolder(steps) {
  const folder = await mkdtemp(join(tmpdir(), "consort-owner-"));
  await steps(folder).finally(() => rm(folder, { recursive: true }));
}
