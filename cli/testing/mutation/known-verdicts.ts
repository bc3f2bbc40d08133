/** The verdicts of earlier runs. Each holds until its source file or its test file changes. */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { ifThere } from '#common/if-there';
import { root } from '../test-files.ts';
import type { Verdict } from './file-trials.ts';
import type { Mutant } from './mutants.ts';

const file = join(root, '.cache/mutants.json');

export class KnownVerdicts {
  /** By source file and test file, and then by the mutant's name. */
  private readonly pairs: Record<string, { digest: string; verdicts: Record<string, Verdict> }>;
  private readonly digests = new Map<string, string>();

  constructor() {
    this.pairs = JSON.parse(ifThere(() => fs.readFileSync(file, 'utf8')) ?? '{}');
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
    const digest = this.digests.get(path) ?? hash('sha1', fs.readFileSync(join(root, path)));
    this.digests.set(path, digest);
    return digest;
  }
}
