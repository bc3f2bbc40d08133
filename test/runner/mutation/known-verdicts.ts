/**
 * The verdicts of earlier runs. Each holds until its source file changes, its test file, or the
 * test code that this imports, such as a fixture or a contract.
 */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { ifThere } from '#common/if-there';
import { isTestCode } from '../changed/affected-tests.ts';
import { linksOf } from '../changed/source-links.ts';
import type { Verdict } from './file-trials.ts';
import type { Mutant } from './mutants.ts';

export class KnownVerdicts {
  /** By source file and test file, and then by the mutant's name. */
  private readonly pairs: Record<string, { digest: string; verdicts: Record<string, Verdict> }>;
  private readonly digests = new Map<string, string>();
  private readonly root: string;
  private readonly file: string;

  constructor(root: string) {
    this.root = root;
    this.file = join(root, '.cache/mutants.json');
    this.pairs = JSON.parse(ifThere(() => fs.readFileSync(this.file, 'utf8')) ?? '{}');
  }

  find(mutant: Mutant, test: string): Verdict | undefined {
    return this.verdictsOf(mutant.path, test)[mutant.name];
  }

  set(mutant: Mutant, test: string, verdict: Verdict): void {
    this.verdictsOf(mutant.path, test)[mutant.name] = verdict;
  }

  forget(paths: readonly string[]): void {
    for (const key of Object.keys(this.pairs))
      if (paths.some((path) => key.startsWith(`${path} `))) delete this.pairs[key];
  }

  save(): void {
    const { file } = this;
    fs.mkdirSync(dirname(file), { recursive: true });
    fs.writeFileSync(`${file}.new`, JSON.stringify(this.pairs));
    fs.renameSync(`${file}.new`, file);
  }

  private verdictsOf(path: string, test: string): Record<string, Verdict> {
    const [key, digest] = [`${path} ${test}`, this.digestOf(path) + this.digestOf(test)];
    const known = this.pairs[key];
    const pair = known?.digest === digest ? known : { digest, verdicts: {} };
    this.pairs[key] = pair;
    return pair.verdicts;
  }

  private digestOf(path: string): string {
    const digest = this.digests.get(path) ?? hash('sha1', this.withTestCode(path));
    this.digests.set(path, digest);
    return digest;
  }

  /** The text of a file, and of the test code that it imports directly or indirectly. */
  private withTestCode(path: string): string {
    const files = new Set([join(this.root, path)]);
    let texts = '';
    for (const file of files) {
      const text = fs.readFileSync(file, 'utf8');
      texts += text;
      const { imports, reexports, stars } = linksOf(text);
      const specifiers = [...imports, ...reexports.values()].map(({ specifier }) => specifier);
      for (const specifier of new Set([...specifiers, ...stars])) {
        if (!/^[.#]/.test(specifier)) continue;
        const imported = createRequire(file).resolve(specifier);
        if (isTestCode(relative(this.root, imported))) files.add(imported);
      }
    }
    return texts;
  }
}
