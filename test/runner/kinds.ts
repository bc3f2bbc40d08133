/** The kinds of test, and the folders of each. */

export const kinds = [
  'tidy',
  'unit',
  'formats',
  'sim',
  'end-to-end',
  'cluster',
  'conformance',
  'release',
  'install',
] as const;
export type Kind = (typeof kinds)[number];

/** The long tests, which are in neither tier. */
export const isOnRequest = (kind: Kind): boolean => kind === 'release' || kind === 'install';

/** Files of the other kinds share processes. */
export const startsClouds = (kind: Kind): boolean =>
  !['tidy', 'unit', 'formats', 'sim'].includes(kind);

const kindsOfFolders: Readonly<Record<string, Kind>> = {
  tidy: 'tidy',
  formats: 'formats',
  sim: 'sim',
  'end-to-end': 'end-to-end',
  cluster: 'cluster',
  integration: 'cluster',
  conformance: 'conformance',
  external: 'release',
  functions: 'release',
  long: 'release',
  machines: 'release',
  regions: 'release',
  install: 'install',
};

/** `path` is relative to the repository's root. A test beside its module is never a long one. */
export function kindOf(path: string): Kind {
  const [top, folder = ''] = path.split('/');
  const kind = top === 'test' ? kindsOfFolders[folder] : undefined;
  if (kind !== undefined) return kind;
  if (path.includes('/golden/')) return 'formats';
  return /^tools\/|\/conformance\/|\/clients\.test\.ts$/.test(path) ? 'conformance' : 'unit';
}
