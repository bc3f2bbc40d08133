/**
 * Files that a server is made with (`openstack server create --file`, until 2.56): the config drive and the metadata service have them, and the guest's own
 * cloud-init puts them in their places. Nothing is written into its disk from outside, which is upstream's default too.
 */
import Type from 'typebox';
import { closedObject } from '#cloud/api';
import { computeFailure } from '../failures.ts';

export const injectedFilesMax = 5;
export const injectedBytesMax = 10_240;
export const injectedPathMax = 255;

/** Base64 with white space. No two parts match the same run of blanks, which would take quadratic time. */
export const base64Pattern = '^[A-Za-z0-9+/\\s]*(={1,2}\\s*)?$';

export const personality = Type.Array(
  closedObject({
    path: Type.String({ minLength: 1 }),
    contents: Type.String({ pattern: base64Pattern }),
  }),
);

interface InjectedFile {
  readonly path: string;
  /** Base64, as it came. */
  readonly contents: string;
}

/** As the row keeps them; null for none. */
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
  /** Below `openstack/`. */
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
