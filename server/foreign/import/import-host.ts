/** Gives the object service its import sources. Their file is read again when it changes. */
import * as fs from 'node:fs';
import { type Clock, messageOf } from '#common';
import { type ImportHost, type ObjectService, sourceFailure } from '#objects';
import { defaultEncryptionOf, noteExpiry, type SwiftSettings } from '#proxy';
import { readImportSources, type SourceSettings } from './import-sources.ts';
import { S3Source } from './s3-source.ts';
import { SourceHttp } from './source-http.ts';
import { SwiftSession } from './swift-session.ts';
import { SwiftSource } from './swift-source.ts';

interface HostParts {
  readonly path: string;
  readonly objects: ObjectService;
  readonly swift: Pick<SwiftSettings, 'encryption'>;
  readonly clock: Clock;
}

export function importHost({ path, objects, swift, clock }: HostParts): ImportHost {
  let sources: ReadonlyMap<string, SourceSettings> = new Map();
  let readMs: number | undefined;
  const sessions = new WeakMap<SourceSettings, SwiftSession>();
  const getSettings = (name: string): SourceSettings => {
    try {
      const changedMs = fs.statSync(path, { throwIfNoEntry: false })?.ctimeMs;
      if (changedMs !== readMs) [sources, readMs] = [readImportSources(path), changedMs];
    } catch (error) {
      throw sourceFailure(messageOf(error));
    }
    const settings = sources.get(name);
    if (settings === undefined)
      throw sourceFailure(`There is no import source ${name}. Add it to ${path}`);
    return settings;
  };
  return {
    open: (request) => {
      const settings = getSettings(request.source);
      const parts = { name: request.source, settings, clock };
      const http = new SourceHttp(parts, request.signal);
      if (settings.endpoint !== undefined) return new S3Source(http, request.bucket);
      const session = sessions.get(settings) ?? new SwiftSession(new SourceHttp(parts));
      sessions.set(settings, session);
      return new SwiftSource(http, session, request);
    },
    defaultEncryption: (container) =>
      defaultEncryptionOf(container) ??
      (swift.encryption ? { kind: 'AES256', metadata: true } : undefined),
    scheduleExpiry: ({ container, name }, deleteAtS) => {
      const object = { account: container.account, container: container.name, object: name };
      return noteExpiry({ objects }, object, deleteAtS, { frees: false });
    },
  };
}
