// What the server says about a code: the type codeInfo of package codeform.

import { call } from "./session";

export interface CodeInfo {
  Name: string;
  Title: string;
  Description: string;
  Inputs: Input[] | null;
  Common: Parameter[] | null;
  Advanced: Parameter[] | null;
  Results: { Name: string; Title: string; About: string; Shown: boolean }[] | null;
  BesidesExample: string;
  Closed: string;
  CanRun: boolean;
  CanLogin: boolean;
  Phases: Record<string, string>;
}

export interface Described { Name: string; Title: string; About: string; Required: boolean }

export interface Input extends Described {
  Accept: string;
  Many: boolean;
  Upload: boolean;
  Reference: string;
  Edit: boolean;
  Text: string;
  Example: string;
  FileName: string;
  Type: string;
}

export interface Parameter extends Described {
  Kind: "text" | "area" | "lines" | "password" | "select" | "boxes" | "check";
  Unit: string;
  Value: string;
  Fallback: string;
  Mode: string;
  Long: boolean;
  Choices: { Value: string; Title: string; Chosen: boolean }[] | null;
}

/** readCodeInfo returns the codeInfo of NAME or NAME@VERSION. */
export async function readCodeInfo(code: string, signal: AbortSignal, anonymous = false): Promise<CodeInfo> {
  return (await call(`/embed/codes/${encodeURIComponent(code)}`, { signal }, anonymous)).json();
}

/** readExample returns the example of an input as a file to upload. */
export async function readExample(input: Input, signal: AbortSignal): Promise<File> {
  return new File([await (await call(input.Example, { signal })).blob()], input.FileName, { type: input.Type });
}
