/** Parses the mappings of a process. */

export interface AddressRange {
  readonly from: number;
  readonly until: number;
}

export interface ProcessMapping extends AddressRange {
  /** As in proc(5), such as `rw-p`. */
  readonly permissions: string;
  /** Its `VmFlags`, which only `smaps` has. */
  readonly flags: readonly string[];
}

/** Takes the text of `/proc/PID/maps` or `/proc/PID/smaps`, which are in ascending order. */
export function parseMappings(text: string): ProcessMapping[] {
  const mappings: (ProcessMapping & { flags: string[] })[] = [];
  const lines = text.matchAll(/^(?:([\da-f]+)-([\da-f]+) (\S+)|VmFlags: (.*))/gm);
  for (const [, from = '', until = '', permissions = '', flags] of lines)
    if (flags !== undefined) mappings.at(-1)?.flags.push(...flags.trim().split(' '));
    else mappings.push({ from: addressOf(from), until: addressOf(until), permissions, flags: [] });
  return mappings;
}

const addressOf = (hex: string): number => Number.parseInt(hex, 16);
