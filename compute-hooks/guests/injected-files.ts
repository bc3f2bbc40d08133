/**
 * Injected files (`server create --file`, up to 2.56). As in Nova's default, cloud-init installs
 * them from the config drive or metadata service; the host never writes into the guest's disk.
 */
import Type from 'typebox';
import { closedObject } from '#core/api';
import { computeFailure } from '../failures.ts';

export const injectedFilesMax = 5;
export const injectedBytesMax = 10_240;
export const injectedPathMax = 255;

/** Base64 with white space. No two parts match the same blanks, to avoid quadratic time. */
export const base64Pattern = '^[A-Za-z0-9+/\\s]*(={1,2}\\s*)?$';

export const personality = Type.Array(
  closedObject({
    path: Type.String({ minLength: 1 }),
    contents: Type.String({ pattern: base64Pattern }),
  }),
);

interface InjectedFile {
  readonly path: string;
  readonly contents: string;
}

export function filesJson(files: readonly InjectedFile[] | undefined): string | null {
  if (files === undefined || files.length === 0) return null;
  const over = (what: string) =>
    computeFailure('over-quota', { why: `Personality file ${what} limit exceeded` });
  if (files.length > injectedFilesMax) throw over('count');
  for (const { path, contents } of files) {
    if (Buffer.byteLength(path) > injectedPathMax) throw over('path');
    if (Buffer.from(contents, 'base64').length > injectedBytesMax) throw over('content');
  }
  return JSON.stringify(files.map(({ path, contents }) => ({ path, contents })));
}

export interface GuestFile {
  readonly path: string;
  /** Relative to `openstack/`. */
  readonly contentPath: string;
  readonly content: Buffer;
}

export function filesOf({ files_json }: { readonly files_json: string | null }): GuestFile[] {
  const files = JSON.parse(files_json ?? '[]') as readonly InjectedFile[];
  return files.map(({ path, contents }, at) => ({
    path,
    contentPath: `content/${String(at).padStart(4, '0')}`,
    content: Buffer.from(contents, 'base64'),
  }));
}
