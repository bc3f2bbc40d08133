/** Opens import sources by name. `import-sources.yaml` is read again when it changes. */

import { messageOf } from '#common';
import { cachedFile } from '#common/documents/cached-file';
import type { RetryTiming } from '#common/http/store-client';
import { type ImportHost, sourceFailure } from '#objects';
import { readImportSources, type SourceSettings } from './import-sources.ts';
import { S3Source } from './s3-source.ts';
import { SourceHttp } from './source-http.ts';
import { SwiftSession } from './swift-session.ts';
import { SwiftSource } from './swift-source.ts';

export function sourceOpener(path: string, { clock, random }: RetryTiming): ImportHost['open'] {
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
    const settings = getSettings(request.source);
    const parts = { name: request.source, settings, clock, random };
    const http = new SourceHttp(parts, request.signal);
    if (settings.endpoint !== undefined) return new S3Source(http, request.bucket);
    const session = sessions.get(settings) ?? new SwiftSession(new SourceHttp(parts));
    sessions.set(settings, session);
    return new SwiftSource(http, session, request);
  };
}
