/** The files through which `pileus test` and vitest exchange the selection and the results. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { TestFile } from './test-files.ts';

export interface Problem {
  /** The file and the test, or the location of an error outside any test. */
  readonly where: string;
  readonly message: string;
}

export interface FileOutcome {
  readonly path: string;
  readonly label: string;
  readonly passed: number;
  readonly failed: number;
  readonly skipped: readonly string[];
  /** With loading, set-up and clean-up. */
  readonly seconds: number;
  /** With the programs that it started. */
  readonly processorSeconds: number;
}

export interface Outcome {
  readonly files: readonly FileOutcome[];
  /** Failures that belong to no file. */
  readonly failedOutside: number;
  readonly problems: readonly Problem[];
}

export const folderVariable = 'PILEUS_TEST_RUN';

export const selectionFile = (folder: string): string => join(folder, 'selection.json');
/** The scratch folders of the run, one on each line. */
export const scratchListFile = (folder: string): string => join(folder, 'scratch.txt');
export const outcomeFile = (folder: string): string => join(folder, 'outcome.json');

export const readSelection = (folder: string): TestFile[] =>
  JSON.parse(fs.readFileSync(selectionFile(folder), 'utf8'));

export const readOutcome = (folder: string): Outcome =>
  fs.existsSync(outcomeFile(folder))
    ? JSON.parse(fs.readFileSync(outcomeFile(folder), 'utf8'))
    : { files: [], failedOutside: 0, problems: [] };

export const failedOf = ({ files, failedOutside }: Outcome): number =>
  files.reduce((sum, { failed }) => sum + failed, failedOutside);

export const withRunFailure = (outcome: Outcome, message: string): Outcome => ({
  files: outcome.files,
  failedOutside: outcome.failedOutside + 1,
  problems: [...outcome.problems, { where: 'the run itself', message }],
});
