// Sends a job with its files. Large files go as resumable uploads, and so do all if a proxy refuses the request.

import { needsPieces, resumableFrom, sendResumably, withUploads } from "../script/resume";
import { loginHeaders, Problem, server, upload } from "./session";

export async function submitJob(
  form: FormData,
  key: string,
  signal: AbortSignal,
  note: (text: string) => void,
  progress: (sent: number, total: number) => void,
): Promise<Response> {
  const send = (file: File, following: number): Promise<File> =>
    sendResumably(server + "/api/v1/uploads", file, following, {
      signal, headers: loginHeaders(), note, activity: note, progress: (sent) => progress(sent, file.size),
    });
  const body = await withUploads(form, resumableFrom, send);
  try {
    return await upload("/api/v1/jobs", body, key, signal, progress);
  } catch (error) {
    const bytes = [...body.values()].reduce((sum, value) => sum + (value instanceof File ? value.size : 0), 0);
    if (!(error instanceof Problem) || error.code || !needsPieces(error.status, bytes)) throw error;
    return upload("/api/v1/jobs", await withUploads(body, 1, send), key, signal, progress);
  }
}
