/** The test files that a change can affect, and why (`pileus test --changed`). */
import { startsClouds } from '../kinds.ts';
import { declared, type TestFile } from '../test-files.ts';
import { changesBehavior } from './changes-behavior.ts';
import { isSource, UseGraph } from './use-graph.ts';

export interface Change {
  /** The files of the repository now. */
  readonly paths: readonly string[];
  readonly changed: readonly string[];
  findText(path: string): string | undefined;
  findEarlierText(path: string): string | undefined;
}

export interface AffectedTests {
  /** By the path of each affected test file. Each completes the phrase "those that …". */
  readonly reasons: ReadonlyMap<string, string>;
  /** Files that run the changed program too, but whose `@covers` names other parts of it. */
  readonly notCovering: readonly string[];
}

const forAllTests =
  /^(package(-lock)?\.json|vitest\.config\.ts|test\/runner\/set-up(-file)?\.ts|pileus)$/;
const testCode =
  /^(\.ci|test|bench|docs)\/|\.(test|contract)\.ts$|\.md$|\/(testing|bench|conformance|golden)[/.]/;

export const isTestCode = (path: string): boolean => testCode.test(path);

/** Each folder of `cloud/`, `core/` and `test/` counts as a module. */
export const moduleOf = (path: string): string =>
  /^(cloud|core|test)\/[^/]+(?=\/)|^[^/]+/.exec(path)?.[0] ?? path;

export function findAffectedTests(files: readonly TestFile[], change: Change): AffectedTests {
  const changed = change.changed.filter((path) => isEffective(path, change));
  const graph = new UseGraph([...new Set([...change.paths, ...changed])], change.findText);
  const causes = graph.affectedBy(changed);
  const common = changed.find((path) => forAllTests.test(path));
  // A program may compute the path of a data file.
  const data = changed.filter((path) => !isSource(path) && !path.endsWith('.md'));
  const product = changed.filter((path) => path.includes('/') && !isTestCode(path));

  const reasonOf = ({ path, kind, tier }: TestFile): string | undefined => {
    if (change.changed.includes(path)) return 'were changed';
    const covers = declared('covers', change.findText(path) ?? '');
    const isCovered = (file: string) => covers.some((part) => `/${file}/`.includes(`/${part}/`));
    if (tier === 'on-request') {
      // These take hours in all, so only their subject and their own helpers select them.
      const helper = causes.get(path);
      if (helper !== undefined && isOwnHelper(helper)) return `use ${helper}`;
      const subject = changed.find(
        (file) => isCovered(file) && !/(\.test\.ts|DESIGN\.md)$/.test(file),
      );
      return subject && `cover ${subject}`;
    }
    if (common !== undefined) return `depend on ${common}`;
    if (kind === 'tidy' || kind === 'formats') return 'always run';
    const read = data.find((file) => moduleOf(file) === moduleOf(path));
    if (read !== undefined) return `may read ${read}`;
    const cause = causes.get(path);
    // The helpers of a real cloud import much of the product, which `@covers` divides instead.
    if (cause !== undefined && !(startsClouds(kind) && product.includes(cause)))
      return `use ${cause}`;
    const covered = startsClouds(kind)
      ? product.find((file) => covers.length === 0 || isCovered(file))
      : change.changed.find(isCovered);
    return covered && `cover ${covered}`;
  };

  const reasons = new Map<string, string>();
  const notCovering: string[] = [];
  for (const file of change.changed.length === 0 ? [] : files) {
    const reason = reasonOf(file);
    if (reason !== undefined) reasons.set(file.path, reason);
    else if (file.tier !== 'on-request' && startsClouds(file.kind) && product.length > 0)
      notCovering.push(file.path);
  }
  return { reasons, notCovering };
}

const isOwnHelper = (path: string): boolean =>
  path.startsWith('test/') && !path.startsWith('test/support/');

function isEffective(path: string, { findText, findEarlierText }: Change): boolean {
  if (!isSource(path)) return true;
  const [before, after] = [findEarlierText(path), findText(path)];
  return before === undefined || after === undefined || changesBehavior(path, { before, after });
}
