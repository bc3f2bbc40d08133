/**
 * Names system errors by their number. Node.js takes its names from libuv, whose table lacks many
 * that file systems return, and reports those as "Unknown system error -122" or as `UNKNOWN`.
 */
import { constants } from 'node:os';
import { getSystemErrorMap } from 'node:util';

/** Errors of Linux that `os.constants` lacks too. The numbers are the same on x86-64 and arm64. */
const linuxNumbers = {
  EBADE: 52,
  EBADFD: 77,
  EREMCHG: 78,
  EUCLEAN: 117,
  ENOMEDIUM: 123,
  EMEDIUMTYPE: 124,
  ENOKEY: 126,
  EKEYEXPIRED: 127,
  EKEYREVOKED: 128,
  EKEYREJECTED: 129,
};

const numbers = { ...linuxNumbers, ...constants.errno };
export type ErrnoName = keyof typeof numbers;

/** strerror(3) of glibc and then of musl, for the errors that a file system returns. */
const texts: Partial<Record<ErrnoName, readonly string[]>> = {
  EACCES: ['Permission denied'],
  EBADMSG: ['Bad message'],
  EDQUOT: ['Disk quota exceeded', 'Quota exceeded'],
  EFBIG: ['File too large'],
  EIO: ['Input/output error', 'I/O error'],
  EMFILE: ['Too many open files', 'No file descriptors available'],
  ENFILE: ['Too many open files in system'],
  ENOENT: ['No such file or directory'],
  ENOKEY: ['Required key not available'],
  ENOLCK: ['No locks available'],
  ENOMEDIUM: ['No medium found'],
  ENOMEM: ['Cannot allocate memory', 'Out of memory'],
  ENOSPC: ['No space left on device'],
  EPERM: ['Operation not permitted'],
  EROFS: ['Read-only file system'],
  ESTALE: ['Stale file handle'],
  EUCLEAN: ['Structure needs cleaning'],
};

const known = getSystemErrorMap();
const namesByNumber = new Map(Object.entries(numbers).map(([name, errno]) => [errno, name]));
const namesByText = new Map(
  Object.entries(texts).flatMap(([name, all]) => all.map((text) => [text, name] as const)),
);
const textsByName = new Map(Object.entries(texts).map(([name, [text]]) => [name, text]));

/** `errno` is positive, as in C. A number without a name gets a name such as `E133`. */
export function errnoName(errno: number): string {
  return known.get(-errno)?.[0] ?? namesByNumber.get(errno) ?? `E${errno}`;
}

/** Such as "EDQUOT: Disk quota exceeded". */
export function describeErrno(errno: number): string {
  const name = errnoName(errno);
  return `${name}: ${known.get(-errno)?.[1] ?? textsByName.get(name) ?? `system error ${errno}`}`;
}

/** The name of the system error that this error itself reports, whatever its causes do. */
export function errnoNameOf(error: Error): string | undefined {
  const code = 'code' in error && typeof error.code === 'string' ? error.code : '';
  if (/^E[A-Z0-9_]+$/.test(code) && !code.startsWith('ERR_')) return code;
  if ('syscall' in error && 'errno' in error && typeof error.errno === 'number')
    return errnoName(Math.abs(error.errno));
  // An index process sends the code without the number.
  const unknown = /^Unknown system error -(\d+)$/.exec(code);
  if (unknown !== null) return errnoName(Number(unknown[1]));
  if (code !== 'LEVEL_IO_ERROR') return undefined;
  // LevelDB reports only "IO error: PATH: TEXT".
  return namesByText.get(error.message.slice(error.message.lastIndexOf(': ') + 2));
}

/** Replaces libuv's placeholders in a message with the errors' names and descriptions. */
export function withErrnoNames(message: string): string {
  return message.replace(/(Unknown system error -(\d+))(: \1)?/g, (_all, _first, errno: string) =>
    describeErrno(Number(errno)),
  );
}

/** The error exactly as `node:fs` throws it, for simulated disks. */
export function systemError(name: ErrnoName, syscall: string, path: string): Error {
  const errno = -(numbers[name] ?? 0);
  const placeholder = `Unknown system error ${errno}`;
  const [code, text] = known.get(errno) ?? [placeholder, placeholder];
  const message = `${code}: ${text}, ${syscall} '${path}'`;
  return Object.assign(new Error(message), { errno, code, syscall, path });
}
