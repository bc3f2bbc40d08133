/** What the kernel tells about the memory of a process. */
import { readFileSync } from 'node:fs';
import { systemCodeOf } from '../failure.ts';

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

/** Empty for a file of `/proc` or `/sys` that this kernel lacks, or that a sandbox hides. */
export function readKernelFile(path: string): string {
  try {
    return readFileSync(path, 'latin1');
  } catch (error) {
    if (['ENOENT', 'EACCES', 'EPERM'].includes(systemCodeOf(error) ?? '')) return '';
    throw error;
  }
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
