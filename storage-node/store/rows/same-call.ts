/** Memoizes values derived from a request's arguments, since replicas in one process receive the same objects in succession. */
import type { RowKey, RowWrite } from '#wire';
import { rowKeyText } from '../../index/keys.ts';
import { sumOf } from '../../log/record.ts';
import type { NamedKey } from './registers.ts';

interface Content {
  readonly write: RowWrite;
  /** A copy: the caller's buffer may be a slice of something large. */
  readonly meta: Buffer;
  readonly metaCrc: number;
  readonly bodyCrc: number;
}

let lastNamed: NamedKey | undefined;
let lastContent: Content | undefined;

export function named(key: RowKey): NamedKey {
  if (lastNamed?.key !== key) lastNamed = { key, name: rowKeyText(key) };
  return lastNamed;
}

export function contentOf(write: RowWrite): Content {
  if (lastContent?.write !== write) {
    const meta = Buffer.from(write.meta);
    lastContent = { write, meta, metaCrc: sumOf(meta), bodyCrc: sumOf(write.body) };
  }
  return lastContent;
}
