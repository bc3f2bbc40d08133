/**
 * A model of S3 versioning for one key. A state is text, for the linearizability search: `on
 * o7,n3,m2` has versioning on and, newest first, an object, a null version and a delete marker.
 */
import type { Operation, Value } from '../../storm/linearizability.ts';

export type Mode = 'off' | 'on' | 'suspended';
/** An object or delete marker with a version ID (`o`, `m`), or with the null ID (`n`, `z`). */
type Kind = 'o' | 'm' | 'n' | 'z';

export interface Entry {
  readonly kind: Kind;
  /** The write that created it; undefined for an unacknowledged delete marker. */
  readonly write: number | undefined;
}

interface State {
  readonly mode: Mode;
  readonly entries: readonly Entry[];
}

type Apply = Operation['apply'];

export function parseState(text: Value): State {
  const [mode = 'off', list = ''] = (text ?? '').split(' ');
  const entries = list === '' ? [] : list.split(',').map(parseEntry);
  return { mode: mode === 'on' || mode === 'suspended' ? mode : 'off', entries };
}

function parseEntry(text: string): Entry {
  const kind = (['o', 'm', 'n', 'z'] as const).find((one) => text.startsWith(one));
  if (kind === undefined) throw new Error(`this is no entry: ${text}`);
  return { kind, write: Number(text.slice(1)) };
}

export function stateText({ mode, entries }: State): string {
  return `${mode} ${entries.map(({ kind, write }) => `${kind}${write ?? '?'}`).join(',')}`;
}

const isObject = ({ kind }: Entry) => kind === 'o' || kind === 'n';
const isNull = ({ kind }: Entry) => kind === 'n' || kind === 'z';

/** The write whose bytes a reader gets. */
export function currentOf(text: Value): number | undefined {
  const [top] = parseState(text).entries;
  return top !== undefined && isObject(top) ? top.write : undefined;
}

function change(decide: (state: State) => readonly Entry[] | 'impossible'): Apply {
  return (text) => {
    const state = parseState(text);
    const entries = decide(state);
    return entries === 'impossible' ? entries : { next: stateText({ ...state, entries }) };
  };
}

export function puts(write: number): Apply {
  return change(({ mode, entries }) =>
    mode === 'on'
      ? [{ kind: 'o', write }, ...entries]
      : [{ kind: 'n', write }, ...entries.filter((one) => !isNull(one))],
  );
}

/** Completing an upload may be retried, and takes effect at most once. */
export function completes(write: number): Apply {
  const put = puts(write);
  return (text) =>
    parseState(text).entries.some((one) => one.write === write) ? { next: text } : put(text);
}

/** A conditional create succeeds if and only if there is no current object. */
export function creates(write: number, isDone: boolean): Apply {
  const put = puts(write);
  return (text) => {
    if ((currentOf(text) === undefined) !== isDone) return 'impossible';
    return isDone ? put(text) : { next: text, isRead: true };
  };
}

export function deletes(write: number): Apply {
  return change(({ mode, entries }) => {
    if (mode === 'off') return [];
    if (mode === 'on') return [{ kind: 'm', write }, ...entries];
    return [{ kind: 'z', write }, ...entries.filter((one) => !isNull(one))];
  });
}

export function deletesVersion(write: number): Apply {
  return change(({ entries }) => entries.filter((one) => one.write !== write));
}

type IsOld = (write: number | undefined) => boolean;

/** Lifecycle expiration, which needs a current object that is old enough. */
export function expires(write: number, isOld: IsOld): Apply {
  const apply = deletes(write);
  return (text) => {
    const current = currentOf(text);
    return current !== undefined && isOld(current) ? apply(text) : 'impossible';
  };
}

/** Lifecycle deletion of a version that is noncurrent for long enough, or a lone marker. */
export function expiresVersion(version: number | 'null', isOld: IsOld): Apply {
  return change(({ entries }) => {
    const at = entries.findIndex((one) =>
      version === 'null' ? isNull(one) : one.write === version,
    );
    const [result, successor] = [entries[at], entries[at - 1]];
    if (result === undefined) return 'impossible';
    const isDue =
      successor === undefined ? !isObject(result) && entries.length === 1 : isOld(successor.write);
    return isDue ? entries.toSpliced(at, 1) : 'impossible';
  });
}

export function reads(result: number | undefined): Apply {
  return (text) => (currentOf(text) === result ? { next: text, isRead: true } : 'impossible');
}

export function readsVersion(write: number, isThere: boolean): Apply {
  return (text) => {
    const has = parseState(text).entries.some((one) => one.write === write);
    return has === isThere ? { next: text, isRead: true } : 'impossible';
  };
}

export function setsMode(mode: Mode): Apply {
  return (text) => ({ next: stateText({ ...parseState(text), mode }) });
}

/** The final read, which sees all versions. */
export function shows(seen: State): Apply {
  return (text) => {
    const { mode, entries } = parseState(text);
    const isSame =
      mode === seen.mode &&
      entries.length === seen.entries.length &&
      entries.every(({ kind, write }, at) => {
        const other = seen.entries[at];
        return other?.kind === kind && (other.write === undefined || other.write === write);
      });
    return isSame ? { next: text, isRead: true } : 'impossible';
  };
}

/** Prunes the search: an intermediate state has only the oldest of the surviving versions. */
export function leadsTo(end: readonly Entry[]): (state: Value) => boolean {
  const last = end.flatMap(({ write }) => (write === undefined ? [] : [write]));
  return (text) => {
    const kept = parseState(text).entries.flatMap(({ write }) =>
      write !== undefined && last.includes(write) ? [write] : [],
    );
    return kept.every((write, at) => write === last[last.length - kept.length + at]);
  };
}
