// SHA-256 (FIPS 180-4) of a file of any size. The browser's own function needs the whole file in memory, and HTTPS.

const primes: number[] = [];
for (let n = 2; primes.length < 64; n++) if (primes.every((p) => n % p)) primes.push(n);
const fraction = (x: number) => ((x % 1) * 2 ** 32) | 0;
const constants = Int32Array.from(primes, (p) => fraction(Math.cbrt(p)));
const rotate = (x: number, n: number) => (x >>> n) | (x << (32 - n));

/** sha256 reads a file in slices, so that the page stays usable. It reports how many bytes it has read. */
export async function sha256(file: Blob, signal: AbortSignal, report: (bytes: number) => void): Promise<string> {
  const slice = 2 ** 22;
  const state = Int32Array.from(primes.slice(0, 8), (p) => fraction(Math.sqrt(p)));
  let offset = 0;
  for (; offset + slice <= file.size; offset += slice) {
    signal.throwIfAborted();
    addBlocks(state, new DataView(await file.slice(offset, offset + slice).arrayBuffer()));
    report(offset + slice);
  }

  const rest = new Uint8Array(await file.slice(offset).arrayBuffer());
  const padded = new Uint8Array(Math.ceil((rest.length + 9) / 64) * 64);
  padded.set(rest);
  padded[rest.length] = 0x80;
  const last = new DataView(padded.buffer);
  last.setBigUint64(padded.length - 8, BigInt(file.size) * 8n);
  addBlocks(state, last);
  return Array.from(state, (word) => (word >>> 0).toString(16).padStart(8, "0")).join("");
}

function addBlocks(state: Int32Array, data: DataView): void {
  const w = new Int32Array(64);
  for (let block = 0; block < data.byteLength; block += 64) {
    for (let i = 0; i < 16; i++) w[i] = data.getInt32(block + 4 * i);
    for (let i = 16; i < 64; i++) {
      const x = w[i - 15]!;
      const y = w[i - 2]!;
      const mixed = (rotate(x, 7) ^ rotate(x, 18) ^ (x >>> 3)) + (rotate(y, 17) ^ rotate(y, 19) ^ (y >>> 10));
      w[i] = (w[i - 16]! + w[i - 7]! + mixed) | 0;
    }

    let a = state[0]!, b = state[1]!, c = state[2]!, d = state[3]!;
    let e = state[4]!, f = state[5]!, g = state[6]!, h = state[7]!;
    for (let i = 0; i < 64; i++) {
      const choice = g ^ (e & (f ^ g));
      const first = (h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + choice + constants[i]! + w[i]!) | 0;
      const second = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) | (c & (a | b)));
      h = g;
      g = f;
      f = e;
      e = (d + first) | 0;
      d = c;
      c = b;
      b = a;
      a = (first + second) | 0;
    }
    [a, b, c, d, e, f, g, h].forEach((word, i) => (state[i] = (state[i]! + word) | 0));
  }
}
