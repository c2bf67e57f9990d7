/** parseJSON keeps long whole numbers as text, such as the id of a star, because JavaScript would round them. */
export function parseJSON(text: string): unknown {
  return JSON.parse(text, (_, value, context?: { source?: string }) =>
    Number.isInteger(value) && !Number.isSafeInteger(value) && /^-?\d+$/.test(context?.source ?? "")
      ? context?.source : value);
}
