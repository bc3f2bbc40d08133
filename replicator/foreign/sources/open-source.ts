/** Opens import sources by name. `import-sources.yaml` is read again when it changes. */

import { messageOf } from '#common';
import { cachedFile } from '#common/documents/cached-file';
import type { RetryTiming } from '#common/http/store-client';
import { type OutgoingGate, passGate } from '#common/outgoing-gate';
import { type ImportHost, sourceFailure } from '#objects';
import { migrationSource, readMigrationSource } from '../migration/migration-source.ts';
import { Drive } from '../minio-folder/drive.ts';
import { FolderSource } from '../minio-folder/folder-source.ts';
import { readImportSources, type SourceSettings } from './import-sources.ts';
import { S3Source } from './s3-source.ts';
import { SourceHttp } from './source-http.ts';
import { SwiftSession } from './swift-session.ts';
import { SwiftSource } from './swift-source.ts';

interface SourceParts {
  readonly path: string;
  readonly migrationPath: string;
  readonly outgoing?: OutgoingGate;
}

export function sourceOpener(
  { path, migrationPath, outgoing }: SourceParts,
  { clock, random }: RetryTiming,
): ImportHost['open'] {
  const migration = cachedFile(migrationPath, () => {
    const source = readMigrationSource(migrationPath);
    return source && 'folder' in source ? new Drive(source.folder) : source;
  });
  const readSources = cachedFile(path, readImportSources);
  const sessions = new WeakMap<SourceSettings, SwiftSession>();
  const getSettings = (name: string): SourceSettings => {
    let settings: SourceSettings | undefined;
    try {
      settings = readSources().get(name);
    } catch (error) {
      throw sourceFailure(messageOf(error));
    }
    if (settings === undefined)
      throw sourceFailure(`There is no import source ${name}. Add it to ${path}`);
    return settings;
  };
  return (request) => {
    try {
      passGate(outgoing, 'read the sources of imports');
    } catch (cause) {
      throw sourceFailure(messageOf(cause), { cause });
    }
    const settings = request.source === migrationSource ? migration() : getSettings(request.source);
    if (settings === undefined)
      throw sourceFailure('This machine lacks the source of the migration. Wait until it has it');
    if (settings instanceof Drive) return new FolderSource(settings, request.bucket);
    const parts = { name: request.source, settings, clock, random };
    const http = new SourceHttp(parts, request.signal);
    if (settings.endpoint !== undefined) return new S3Source(http, request.bucket);
    const session = sessions.getOrInsertComputed(
      settings,
      () => new SwiftSession(new SourceHttp(parts)),
    );
    return new SwiftSource(http, session, request);
  };
}
