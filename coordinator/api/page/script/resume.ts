// Large files are sent with the tus protocol, by the rules of shared/userapi/resume.go.

import { sha256 } from "./sha256";
import { size } from "./size";

/** resumableFrom is the size in bytes from which a file is sent as a resumable upload. */
export const resumableFrom = 32 * 2 ** 20;

const uploadType = "application/vnd.consort.upload";
const firstPiece = 2 ** 20;
const smallestPiece = 2 ** 16;
const largestPiece = 2 ** 28;
const stallTime = 75_000; // milliseconds without any data
const awayTime = 120_000; // for which the coordinator with the first part may be away
const maxBeginnings = 4;

interface Upload {
  id: string;
  state: "receiving" | "storing" | "complete";
  offset: number;
  sha256?: string;
  problem?: string;
}

/** Watcher shows how an upload advances. A note stays until the next one. */
export interface Watcher {
  signal: AbortSignal;
  /** For each request, such as the token of a portal. */
  headers?: Record<string, string>;
  progress(sent: number): void;
  activity(text: string): void;
  note(text: string): void;
}

/** Problem is an error of the server, or with status 0 of the connection. */
class Problem extends Error {
  constructor(
    message: string,
    readonly status = 0,
    readonly code = "",
  ) {
    super(message);
  }
}

/**
 * sendResumably returns what a form must send in place of a large file: the id of its upload. It continues an earlier
 * upload of the same file, and retries until it is cancelled. If the server takes no such upload, it returns the file.
 * following is the size of the files that are sent next, for which the server reserves room too.
 */
export async function sendResumably(address: string, file: File, following: number, watcher: Watcher): Promise<File> {
  const sender = new Sender(address, file, following, watcher);
  try {
    await sender.begin();
  } catch (error) {
    // A file that the user has already needs no space, which only its hash shows.
    if (!(error instanceof Problem) || error.code !== "over-limit") throw error;
    watcher.note(`${file.name} is sent in one request, which cannot be resumed.`);
    return file;
  }
  try {
    return new File([await sender.run()], file.name, { type: uploadType });
  } finally {
    const { signal, headers } = watcher;
    if (signal.aborted) await fetch(sender.url, { method: "DELETE", headers }).catch(() => null); // or it expires
  }
}

/** needsPieces says whether a proxy may have refused a request for its size. Often a page cannot read that answer. */
export const needsPieces = (status: number, bytes: number): boolean => [0, 413].includes(status) && bytes > smallestPiece;

/** withUploads returns a form whose files from a size on are replaced by what send makes of them. */
export async function withUploads(
  form: FormData,
  from: number,
  send: (file: File, following: number) => Promise<File>,
): Promise<FormData> {
  const isLarge = (value: FormDataEntryValue): value is File =>
    typeof value !== "string" && value.size >= from && value.type !== uploadType;
  let following = [...form.values()].filter(isLarge).reduce((sum, file) => sum + file.size, 0);
  const rest = new FormData();
  for (const [name, value] of form) {
    if (isLarge(value)) following -= value.size;
    rest.append(name, isLarge(value) ? await send(value, following) : value);
  }
  return rest;
}

class Sender {
  url = "";
  private upload?: Upload; // undefined: its offset must be read
  private beginnings = 0;
  private piece = firstPiece;
  private pieceLimit = largestPiece;
  private awaySince = 0;
  private hasSent = false;
  private method = "PATCH";

  constructor(
    private readonly address: string,
    private readonly file: File,
    private readonly following: number,
    private readonly watcher: Watcher,
  ) {}

  /** begin creates the upload, or finds it by a key that is the same for the same file. */
  async begin(): Promise<void> {
    const { file } = this;
    const sample = [`${file.name} ${file.size} ${file.lastModified}`, file.slice(0, 2 ** 20), file.slice(-(2 ** 20))];
    const base64 = (text: string) => btoa(String.fromCharCode(...new TextEncoder().encode(text)));
    const answer = await this.request("POST", this.address, {
      "Idempotency-Key": await sha256(new Blob(sample), this.watcher.signal, () => null),
      "Upload-Length": String(file.size),
      "Upload-Following": String(this.following),
      "Upload-Metadata": `filename ${base64(file.name)},filetype ${base64(file.type)}`,
    });
    this.url = `${this.address}/${(JSON.parse(answer) as Upload).id}`;
    this.beginnings++;
  }

  /** run returns the id of the upload when it is complete, and has the SHA-256 of the file. */
  async run(): Promise<string> {
    const { file, watcher } = this;
    let unreadable = false;
    const sum = sha256(file, watcher.signal, (bytes) => {
      if (this.upload?.state === "complete") watcher.activity(`checking, ${size(bytes)} read`);
    }).catch(() => ((unreadable = true), ""));

    for (let pause = 200; ; ) {
      try {
        if (this.upload?.state === "complete" && this.upload.sha256 === (await sum)) return this.upload.id;
        watcher.signal.throwIfAborted();
        if (unreadable) throw new Error(`${file.name} has changed or cannot be read; choose it again`);
        if (await this.step()) pause = 200;
      } catch (error) {
        if (!(error instanceof Problem) || watcher.signal.aborted) throw error;
        await this.recover(error);
        await new Promise((wake) => setTimeout(wake, (pause = Math.min(2 * pause, 5000))));
      }
    }
  }

  /** step sends one request. It returns whether bytes have arrived. */
  private async step(): Promise<boolean> {
    const { upload, file, watcher } = this;
    if (!this.url) {
      await this.begin();
    } else if (upload?.state === "complete") {
      await this.beginAgain("the data on the server has a different SHA-256");
    } else if (upload && upload.offset < file.size) {
      await this.sendPiece(upload);
      return true;
    } else {
      if (upload) watcher.activity(upload.problem ?? "storing");
      this.upload = JSON.parse(await this.request("GET", this.url + (upload ? "?wait=20" : ""))) as Upload;
      this.awaySince = 0;
      if (!this.hasSent && this.upload.offset > 0 && this.upload.state === "receiving") {
        watcher.note(`Continuing the upload of ${file.name} after ${size(this.upload.offset)}.`);
      }
      watcher.progress(this.upload.offset);
    }
    return false;
  }

  private async sendPiece(upload: Upload): Promise<void> {
    const piece = this.file.slice(upload.offset, upload.offset + this.piece);
    const headers = {
      "Content-Type": "application/offset+octet-stream",
      "Upload-Offset": String(upload.offset),
      "Upload-Following": String(this.following),
      ...(this.method === "POST" && { "X-HTTP-Method-Override": "PATCH" }),
    };
    this.hasSent = true;
    try {
      await this.request(this.method, this.url, headers, piece, (sent) => this.watcher.progress(upload.offset + sent));
    } catch (error) {
      this.piece = Math.min(firstPiece, this.pieceLimit);
      await piece.slice(0, 1).arrayBuffer(); // a file that has changed looks like a lost connection
      if (!(error instanceof Problem) || error.code || !this.adaptToProxy(error.status, piece.size)) throw error;
      this.upload = undefined;
      return;
    }
    upload.offset += piece.size;
    this.pieceLimit = Math.min(Math.ceil(1.1 * this.pieceLimit), largestPiece); // its cause may have been an outage
    this.piece = Math.min(4 * this.piece, this.pieceLimit);
  }

  /** adaptToProxy changes the next piece after an answer that is not Consort's. It says whether that is sure to help. */
  private adaptToProxy(status: number, bytes: number): boolean {
    const isMethod = this.method === "PATCH" && [0, 400, 403, 405, 501].includes(status);
    if (isMethod) this.method = "POST";
    const isSize = needsPieces(status, bytes);
    if (isSize) {
      this.pieceLimit = Math.max(smallestPiece, bytes >> 1);
      this.piece = Math.min(this.piece, this.pieceLimit);
    }
    return status > 0 && (isMethod || isSize);
  }

  /** recover returns if the upload can go on after a problem. */
  private async recover(problem: Problem): Promise<void> {
    this.upload = undefined;
    const isAway = problem.code === "upload-away";
    if (isAway) this.awaySince ||= performance.now();
    if (problem.status === 404) return this.beginAgain("the server no longer has the part that was already uploaded");
    if (isAway && performance.now() - this.awaySince > awayTime) {
      return this.beginAgain("the coordinator that has the uploaded part is full or not responding");
    }
    const mayPass = [0, 408, 409, 423, 429, 502, 503, 504].includes(problem.status);
    if (!mayPass) throw problem;
    this.watcher.activity(`${problem.message}; trying again`);
  }

  private async beginAgain(why: string): Promise<void> {
    if (this.beginnings >= maxBeginnings) throw new Error(`the upload was started ${this.beginnings} times; ${why}`);
    await this.request("DELETE", this.url).catch(() => null); // then the next beginning finds it again
    this.watcher.note(`The upload of ${this.file.name} begins again: ${why}.`);
    [this.url, this.upload, this.awaySince] = ["", undefined, 0];
  }

  /** request returns the body of the answer. Unlike fetch, it reports the progress of sending. */
  private request(
    method: string,
    url: string,
    headers: Record<string, string> = {},
    body?: Blob,
    progress?: (sent: number) => void,
  ): Promise<string> {
    const { signal } = this.watcher;
    signal.throwIfAborted();
    return new Promise((resolve, reject) => {
      const request = new XMLHttpRequest();
      const abort = () => request.abort();
      let watchdog = setTimeout(abort, stallTime);
      signal.addEventListener("abort", abort);
      request.upload.onprogress = (event) => {
        clearTimeout(watchdog);
        watchdog = setTimeout(abort, stallTime);
        progress?.(event.loaded);
      };
      request.onloadend = () => {
        clearTimeout(watchdog);
        signal.removeEventListener("abort", abort);
        if (request.status >= 200 && request.status < 300) resolve(request.responseText);
        else reject(problemOf(request));
      };
      request.open(method, url);
      const all = { "Tus-Resumable": "1.0.0", ...this.watcher.headers, ...headers };
      for (const [name, value] of Object.entries(all)) request.setRequestHeader(name, value);
      request.send(body);
    });
  }
}

function problemOf({ status, responseText }: XMLHttpRequest): Problem {
  try {
    const { detail, code } = JSON.parse(responseText) as { detail: string; code: string };
    return new Problem(detail, status, code);
  } catch {
    return new Problem(status ? `the server answered with status ${status}` : "the connection failed", status);
  }
}
