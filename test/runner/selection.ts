/** Which test files a command line of `pileus test` runs, and which it leaves out. */
import { isAbsolute, normalize, relative } from 'node:path';
import { Failure } from '#common/failure';
import type { Shard } from '../../cli/commands/test.ts';
import type { Kind } from './kinds.ts';
import { selectForRelease } from './release-suites.ts';
import { planShards } from './shards.ts';
import { root, type TestFile } from './test-files.ts';

export interface Request {
  readonly filters: readonly string[];
  readonly kind?: Kind | undefined;
  readonly all?: boolean | undefined;
  readonly rest?: boolean | undefined;
  readonly release?: boolean | undefined;
  readonly long?: boolean | undefined;
  readonly shard?: Shard | undefined;
  readonly changed?: boolean | undefined;
  readonly base?: string | undefined;
}

export interface Selection {
  readonly selected: readonly TestFile[];
  /** Files of the second tier that the request matches, but that will not run. */
  readonly leftOut: readonly TestFile[];
}

/**
 * Without arguments: the first tier. With a kind or filters: every match that `canRun` accepts.
 * With `all` or `rest`, or when nothing else would run, files are selected whatever they need, so
 * that the caller reports what is missing. So they are with `release`.
 */
export function select(
  files: readonly TestFile[],
  request: Request,
  canRun: (file: TestFile) => boolean,
): Selection {
  const { filters, kind, all, rest, release, long = false, shard } = request;
  const isWanted = (file: TestFile) => {
    const isLong = file.tier === 'on-request';
    if (kind !== undefined) return file.kind === kind && (isLong || !long);
    return release === true || isLong === long;
  };
  const ofKind = (release === true ? selectForRelease(files) : files).filter(isWanted);
  const candidates = ofKind.filter(({ tier }) => rest !== true || tier !== 'first');
  for (const filter of filters)
    if (!candidates.some(({ path }) => matches(path, filter))) throw noMatch(files, filter);
  const matching = candidates.filter(
    ({ path }) => filters.length === 0 || filters.some((filter) => matches(path, filter)),
  );
  if (shard !== undefined) {
    const shards = planShards(files, shard.count);
    const selected = matching.filter(({ path }) => shards.get(path) === shard.index);
    return { selected, leftOut: [] };
  }
  if (all === true || rest === true || release === true) return { selected: matching, leftOut: [] };
  const isNarrowed = kind !== undefined || filters.length > 0;
  const runs = (file: TestFile) => file.tier !== 'second' || (isNarrowed && canRun(file));
  if (!matching.some(runs)) return { selected: matching, leftOut: [] };
  return { selected: matching.filter(runs), leftOut: matching.filter((file) => !runs(file)) };
}

/** A filter is a run of whole path segments. The file's name may lack its extensions. */
export function matches(path: string, filter: string): boolean {
  const segments = normalize(isAbsolute(filter) ? relative(root, filter) : filter);
  if (segments === '.' || segments === './') return true;
  const ends = segments.endsWith('/') ? [''] : ['/', '.', '\n'];
  return ends.some((end) => `/${path}\n`.includes(`/${segments}${end}`));
}

function noMatch(files: readonly TestFile[], filter: string): Failure {
  const elsewhere = files.find(({ path }) => matches(path, filter));
  const similar = [...new Set(files.map(({ path }) => path))].filter((path) =>
    path.includes(filter),
  );
  const remedy =
    elsewhere !== undefined
      ? `${elsewhere.path} runs with: ${commandOf({ kind: elsewhere.kind, filters: [filter] })}`
      : `A filter matches whole path segments${similar.length === 0 ? '' : `, as in: ${similar.slice(0, 5).join(' ')}`}`;
  return new Failure(
    'invalid',
    'no-such-test',
    `No selected test file matches ${filter}. ${remedy}`,
  );
}

export function commandOf(request: Request): string {
  const { filters, kind, all, rest, release, long, shard, changed, base } = request;
  const options = [
    all === true ? '--all' : [],
    rest === true ? '--rest' : [],
    release === true ? '--release' : [],
    long === true ? '--long' : [],
    shard === undefined ? [] : `--shard ${shard.index}/${shard.count}`,
    kind === undefined ? [] : `--kind ${kind}`,
    changed === true ? '--changed' : [],
    base === undefined ? [] : `--base ${base}`,
  ];
  return ['./pileus test', ...options.flat(), ...filters].join(' ');
}
