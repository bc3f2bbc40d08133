/** An import source in memory, with short pages and a hook before each request. */
import { hash } from 'node:crypto';
import { compareUtf8 } from '#common';
import type {
  ImportSource,
  SourceEntry,
  SourceObject,
  SourceRange,
  SourceVersion,
} from '../import/import-service.ts';
import { infoOf } from '../live-rows.ts';

interface Held extends SourceVersion {
  body: Buffer;
  tags: string;
  lock?: Readonly<Record<string, string>>;
}

export class MemorySource implements ImportSource {
  readonly companions: string[] = [];
  /** Newest first. All have the same time. */
  readonly keys = new Map<string, Held[]>();
  before: (request: 'inspect' | 'list' | 'find' | 'read') => unknown = () => undefined;
  /** Whether a listing omits a key that the source serves. */
  hides: (name: string, range: SourceRange) => boolean = () => false;
  private readonly versioning: 'off' | 'enabled';
  private written = 0;

  constructor(versioning: 'off' | 'enabled') {
    this.versioning = versioning;
  }

  /** Without `text`, adds a delete marker. */
  put(name: string, text?: string): Held {
    const body = Buffer.from(text ?? '');
    const isVersioned = this.versioning !== 'off';
    const held = {
      name,
      body,
      tags: '',
      size: body.length,
      etag: hash('md5', body),
      contentType: 'text/plain',
      modifiedUs: 2_000_000_000_000_000,
      versionId: isVersioned ? `v${++this.written}` : 'null',
      isLatest: true,
      isDeleteMarker: text === undefined,
    };
    this.keys.set(name, [held, ...((isVersioned && this.keys.get(name)) || [])]);
    return held;
  }

  async inspect() {
    await this.before('inspect');
    return { versioning: this.versioning, metadata: {}, system: {} };
  }

  async *list(range: SourceRange): AsyncIterable<SourceEntry[]> {
    const { prefix, delimiter, marker, versions } = range;
    const entries: SourceEntry[] = [];
    for (const [name, held] of [...this.keys].sort(([a], [b]) => compareUtf8(a, b))) {
      if (!name.startsWith(prefix) || compareUtf8(name, marker) <= 0) continue;
      if (this.hides(name, range)) continue;
      if (!versions && held[0]?.isDeleteMarker) continue;
      const collapsed = delimiter && name.slice(0, name.indexOf(delimiter, prefix.length) + 1);
      if (collapsed === '')
        entries.push(
          ...(versions ? held : held.slice(0, 1)).map((one, at) => ({
            ...one,
            isLatest: at === 0,
          })),
        );
      else if (entries.at(-1)?.prefix !== collapsed) entries.push({ prefix: collapsed });
    }
    await this.before('list');
    while (entries.length > 0) yield entries.splice(0, 3);
  }

  async find(name: string, versionId?: string): Promise<SourceObject | undefined> {
    await this.before('find');
    const held = this.keys.get(name)?.find((one) => one.versionId === (versionId ?? one.versionId));
    if (held === undefined || held.isDeleteMarker) return undefined;
    const beforeRead = () => this.before('read');
    return {
      info: {
        ...infoOf(
          name,
          { ...held, kind: 'plain' },
          { system: { tags: held.tags, ...held.lock } },
          held.modifiedUs,
        ),
        versionId: held.versionId,
      },
      isEncrypted: false,
      hasMd5Etag: true,
      async *read(offset, length) {
        await beforeRead();
        yield held.body.subarray(offset, offset + length);
      },
    };
  }
}
