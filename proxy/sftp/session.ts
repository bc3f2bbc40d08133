/** Answers the requests of one SFTP session, one at a time, and owns its handles. */
import type { S3Address } from '../s3/request/address.ts';
import { Download } from './download.ts';
import {
  absolute,
  addressOf,
  listFolder,
  makeFolder,
  removeFile,
  removeFolder,
  stat,
} from './folders.ts';
import {
  type Attributes,
  dataBytesMax,
  type Entry,
  type Fields,
  openFlags,
  type Response,
  responses,
  requestTypes as types,
} from './packets.ts';
import { notInPlace, Refusal, unless } from './refusal.ts';
import { rename } from './rename.ts';
import { Upload, type UploadParts } from './upload.ts';

interface Listing {
  readonly attributes: Attributes;
  readonly entries: AsyncGenerator<Entry>;
  next: IteratorResult<Entry>;
  close(): Promise<unknown>;
}

type Opened = Upload | Download | Listing;

const handlesMax = 64;
/** So many names of the greatest length fit into a packet. */
const namesPerResponse = 100;
export const handleIdleMs = 600_000;
const ok = responses.status('ok', 'Success');
const endOfFile = responses.status('endOfFile', 'End of file');

export class Session {
  private readonly parts: UploadParts;
  private readonly handles = new Map<string, { readonly opened: Opened; usedMs: number }>();
  private lastHandle = 0;

  constructor(parts: UploadParts) {
    this.parts = parts;
  }

  async answer(type: number | undefined, fields: Fields): Promise<Response> {
    const { s3 } = this.parts;
    const path = () => addressOf(fields.text());
    const opened = () => this.find(fields.text());
    switch (type) {
      case types.open:
        return await this.add(() => this.open(path(), fields.uint32()));
      case types.opendir:
        return await this.add(async () => {
          const entries = listFolder(s3, path());
          const attributes = { size: undefined, modifiedMs: this.nowMs() };
          return {
            attributes,
            entries,
            next: await entries.next(),
            close: () => entries.return(undefined),
          };
        });
      case types.read:
        return await read(opened(), fields.uint64(), fields.uint32());
      case types.readdir:
        return await readFolder(opened());
      case types.stat:
      case types.lstat:
        return responses.attributes(await this.stat(path()));
      case types.fstat:
        return responses.attributes(opened().attributes);
      case types.realpath:
        return responses.names([
          { name: absolute(fields.text()), size: undefined, modifiedMs: this.nowMs() },
        ]);
      case types.extended:
        return await this.answerExtension(fields);
      case types.write: {
        const upload = opened();
        if (!(upload instanceof Upload)) throw notOpenFor('writing');
        await upload.write(fields.uint64(), fields.bytes());
        return ok;
      }
      case types.close:
        return await this.close(fields.text()).then(() => ok);
      case types.setstat:
        return await this.resize(path(), fields.sizeAttribute()).then(() => ok);
      case types.fsetstat:
        return resize(opened(), fields.sizeAttribute());
      case types.remove:
        return await removeFile(s3, path()).then(() => ok);
      case types.mkdir:
        return await makeFolder(s3, path()).then(() => ok);
      case types.rmdir:
        return await removeFolder(s3, path()).then(() => ok);
      case types.rename:
        return await rename(s3, { from: path(), to: path(), mayReplace: false }).then(() => ok);
      default:
        throw new Refusal('unsupported', 'Buckets have no links. Upload the file itself');
    }
  }

  /** Frees what idle handles hold, or all. It must not run during `answer`. */
  async release(which: 'idle' | 'all'): Promise<void> {
    const beforeMs = this.parts.s3.parts.clock.monotonicMs() - handleIdleMs;
    for (const { opened, usedMs } of this.handles.values()) {
      if (which === 'idle' && usedMs > beforeMs) continue;
      if (opened instanceof Download || (which === 'all' && 'entries' in opened))
        await opened.close();
      if (!(opened instanceof Upload)) continue;
      const cause = which === 'idle' ? 'was idle for 10 minutes' : 'was not closed';
      await opened.discard(new Refusal('failure', `The file ${cause}. Upload it again`));
    }
  }

  private async answerExtension(fields: Fields): Promise<Response> {
    const name = fields.text();
    if (name === 'limits@openssh.com') return responses.limits(handlesMax);
    if (name !== 'posix-rename@openssh.com')
      throw new Refusal('unsupported', 'This extension of SFTP is not implemented');
    const [from, to] = [addressOf(fields.text()), addressOf(fields.text())];
    await rename(this.parts.s3, { from, to, mayReplace: true });
    return ok;
  }

  private async open(path: S3Address, flags: number): Promise<Opened> {
    if (!(flags & (openFlags.write | openFlags.append)))
      return await Download.open(this.parts.s3, path);
    const upload = new Upload(this.parts, path);
    await upload.open(flags);
    return upload;
  }

  private async add(open: () => Promise<Opened>): Promise<Response> {
    if (this.handles.size >= handlesMax)
      throw new Refusal('failure', `The session has ${handlesMax} open files. Close one first`);
    const handle = String(++this.lastHandle);
    const opened = await open();
    this.handles.set(handle, { opened, usedMs: this.parts.s3.parts.clock.monotonicMs() });
    return responses.handle(handle);
  }

  private find(handle: string): Opened {
    const found = this.handles.get(handle);
    if (found === undefined) throw new Refusal('failure', 'The handle is not open');
    found.usedMs = this.parts.s3.parts.clock.monotonicMs();
    return found.opened;
  }

  private async close(handle: string): Promise<void> {
    const opened = this.find(handle);
    this.handles.delete(handle);
    await opened.close();
  }

  /** Clients ask for a file by its name while they write it. */
  private findUpload({ bucket, key }: S3Address): Upload | undefined {
    for (const { opened } of this.handles.values())
      if (opened instanceof Upload && opened.path.bucket === bucket && opened.path.key === key)
        return opened;
    return undefined;
  }

  private async stat(path: S3Address): Promise<Attributes> {
    return this.findUpload(path)?.attributes ?? (await stat(this.parts.s3, path));
  }

  /** Times, owners and permissions are ignored, or most clients could upload nothing. */
  private async resize(path: S3Address, size: number | undefined): Promise<void> {
    const open = this.findUpload(path);
    if (open !== undefined) return void resize(open, size);
    if (size === undefined) return void (await this.stat(path).catch(unless('denied')));
    const present = (await this.stat(path)).size;
    if (present === size) return;
    if (present === undefined || size > 0) throw notInPlace();
    const upload = new Upload(this.parts, path);
    await upload.open(openFlags.create | openFlags.truncate);
    await upload.close();
  }

  private nowMs(): number {
    return this.parts.s3.parts.clock.nowUs() / 1000;
  }
}

const notOpenFor = (what: string) =>
  new Refusal('unsupported', `The file is not open for ${what}. Close it, and open it again`);

async function read(opened: Opened, offset: number, length: number): Promise<Response> {
  if (!(opened instanceof Download)) throw notOpenFor('reading');
  const data = await opened.read(offset, Math.min(length, dataBytesMax));
  return data === undefined ? endOfFile : responses.data(data);
}

async function readFolder(opened: Opened): Promise<Response> {
  if (!('entries' in opened)) throw notOpenFor('listing');
  const names: Entry[] = [];
  for (
    ;
    !opened.next.done && names.length < namesPerResponse;
    opened.next = await opened.entries.next()
  )
    names.push(opened.next.value);
  return names.length === 0 ? endOfFile : responses.names(names);
}

function resize(opened: Opened, size: number | undefined): Response {
  if (size === undefined) return ok;
  if (!(opened instanceof Upload)) throw notOpenFor('writing');
  opened.resize(size);
  return ok;
}
