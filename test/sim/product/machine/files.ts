/** `Files` on a simulated machine, with the options that Pileus uses. */
import { dirname } from 'node:path';
import { type Files, systemError } from '#common';
import { type DiskParts, onDrive } from './disk.ts';
import { type Entry, File, Folder } from './drive.ts';

type Encoding = BufferEncoding | { encoding?: BufferEncoding } | undefined;
type Data = string | Uint8Array;

interface Descriptor {
  readonly path: string;
  readonly entry: File | Folder;
  position: number;
}

const kindsOf = (entry: Entry) => ({
  isFile: () => entry instanceof File,
  isDirectory: () => entry instanceof Folder,
  isSymbolicLink: () => typeof entry === 'string',
});

export function simulatedFiles(parts: DiskParts & { readonly bootId: string }): Files {
  const blocking = blockingCalls(parts);
  const { system } = parts;
  const later = <T>(path: string, work: () => T, syncs = false) =>
    onDrive(parts, { drive: system.driveOf(path), path, syncs }, work);
  const names = ['stat', 'realpath', 'readdir', 'readlink', 'readFile', 'writeFile', 'appendFile'];
  const promises = Object.fromEntries(
    [...names, 'mkdir', 'rename', 'rm', 'rmdir', 'symlink'].map((name) => [
      name,
      (path: string, ...rest: unknown[]) =>
        // A link is on its folder's drive, and not on that of its target.
        later(name === 'readlink' ? dirname(path) : path, () =>
          Reflect.get(blocking, `${name}Sync`)(path, ...rest),
        ),
    ]),
  );
  const open = async (path: string, flags: string) => {
    const fd = await later(path, () => blocking.openSync(path, flags));
    return {
      stat: (options?: object) => later(path, () => blocking.fstatSync(fd, options)),
      readFile: () => later(path, () => blocking.readFileSync(fd)),
      writeFile: (data: Data) => later(path, () => blocking.writeFileSync(fd, data)),
      sync: () => later(path, () => blocking.fsyncSync(fd), true),
      close: async () => blocking.closeSync(fd),
      [Symbol.asyncDispose]: async () => blocking.closeSync(fd),
    };
  };
  // `node:fs` has many more overloads.
  return { ...blocking, promises: { ...promises, open } } as unknown as Files;
}

function blockingCalls({ system, bootId }: DiskParts & { readonly bootId: string }) {
  const descriptors = new Map<number, Descriptor>();
  let lastDescriptor = 0;
  const kernelFiles: Record<string, () => string> = {
    '/proc/self/mountinfo': () => system.mountTable(),
    '/proc/sys/kernel/random/boot_id': () => bootId,
  };
  const alive = (path: string): string => {
    if (system.driveOf(path).isDead) throw systemError('EIO', 'open', path);
    return path;
  };
  const open = (path: string, flags: string): Descriptor => {
    const isNew = flags !== 'r' && system.find(alive(path))?.entry === undefined;
    const { entry } = isNew ? { entry: system.create(path, new File()) } : system.get(alive(path));
    if (typeof entry === 'string') throw systemError('ELOOP', 'open', path);
    if (flags === 'w') truncate(path, 0);
    return { path, entry, position: flags === 'a' ? system.file(path).content.length : 0 };
  };
  const opened = (file: string | number, flags: string) =>
    descriptors.get(Number(file)) ?? open(String(file), flags);
  const fileOf = ({ entry, path }: Descriptor) =>
    entry instanceof File ? entry : system.file(path);
  const truncate = (path: string, size: number) => {
    system.file(path).content.apply({ kind: 'truncate', size });
    system.driveOf(path).charge(system.file(path));
  };
  const write = (to: Descriptor, data: Data, options?: { flush?: boolean }) => {
    system.driveOf(to.path).write(fileOf(to), to.position, Buffer.from(data));
    system.touch(fileOf(to));
    if (options?.flush === true) system.sync(to.entry);
  };
  const stat = ({ path, entry }: Descriptor, options?: { bigint?: boolean }) => {
    const [size, mtimeMs] =
      entry instanceof File ? [entry.content.length, entry.changedMs] : [0, 0];
    const numbers = { size, mtimeMs, dev: system.driveOf(path).number, ino: system.inodeOf(entry) };
    const mtimeNs = BigInt(mtimeMs) * 1_000_000n;
    const exact = options?.bigint === true && { mtimeNs, ctimeNs: mtimeNs, birthtimeNs: 0n };
    return { ...numbers, ctimeMs: mtimeMs, mode: 0o600, ...exact, ...kindsOf(entry) };
  };
  const existsSync = (path: string) => system.find(path)?.entry !== undefined;
  const remove = (path: string) => system.remove(path);
  return {
    existsSync,
    accessSync: (path: string) => void system.get(path),
    statSync: (path: string, options?: { bigint?: boolean; throwIfNoEntry?: boolean }) =>
      options?.throwIfNoEntry === false && !existsSync(path)
        ? undefined
        : stat(open(path, 'r'), options),
    statfsSync: (path: string) => {
      const { capacityBytes: blocks, freeBytes: bavail } = system.get(path).drive;
      return { bsize: 1, frsize: 1, blocks, bavail, bfree: bavail };
    },
    realpathSync: (path: string) => system.get(path).path,
    readlinkSync: (path: string) => String(system.get(path, false).entry),
    readdirSync: (path: string, options?: { withFileTypes?: boolean }) =>
      system
        .list(alive(path))
        .map(([name, entry]) => (options?.withFileTypes ? { name, ...kindsOf(entry) } : name)),
    openSync: (path: string, flags: string) => {
      descriptors.set(++lastDescriptor, open(path, flags));
      return lastDescriptor;
    },
    closeSync: (fd: number) => void descriptors.delete(fd),
    fstatSync: (fd: number, options?: object) => stat(opened(fd, 'r'), options),
    fsyncSync: (fd: number) => system.sync(opened(fd, 'r').entry),
    readSync: (fd: number, target: Buffer, offset: number, length: number) => {
      const from = opened(fd, 'r');
      const got = fileOf(from).content.read(
        target.subarray(offset, offset + length),
        from.position,
      );
      from.position += got;
      return got;
    },
    readFileSync: (file: string | number, options?: Encoding) => {
      const text = kernelFiles[file]?.();
      if (text !== undefined) return text;
      const { content } = fileOf(opened(file, 'r'));
      const bytes = Buffer.allocUnsafe(content.length);
      content.read(bytes, 0);
      const encoding = typeof options === 'string' ? options : options?.encoding;
      return encoding === undefined ? bytes : bytes.toString(encoding);
    },
    writeFileSync: (file: string | number, data: Data, options?: object) =>
      write(opened(file, 'w'), data, options),
    appendFileSync: (path: string, data: Data) => write(open(path, 'a'), data),
    truncateSync: truncate,
    mkdirSync: (path: string) => system.makeFolder(alive(path)),
    renameSync: (from: string, to: string) => system.rename(from, to),
    symlinkSync: (target: string, path: string) => void system.create(path, target),
    rmSync: remove,
    rmdirSync: remove,
    unlinkSync: remove,
  };
}
