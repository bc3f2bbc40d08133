/** Costs in the units of a request budget. One unit is about 40 ns of processor time. */
import { Budget } from '#common';

export const costs = {
  /** A SQL statement, and each row that it returns. */
  statement: 10_000,
  row: 150,
  partRead: 1_000,
  partWrite: 1_000,
  point: 2,
  /** A sample that passes through a node of a PromQL expression. */
  sample: 3,
  groupedSample: 8,
  label: 16,
  queryCharacter: 80,
  patternCharacter: 100,
  patternInstruction: 180,
  promPoint: 10,
  measureRow: 30,
} as const;

/** What a task may use on the thread that serves requests: about 10 ms. */
export const inlineMax = { values: 250_000, bytes: 4 * 2 ** 20 };

export const unlimited = (): Budget =>
  new Budget({
    subject: 'The work',
    remedy: '',
    valuesMax: Number.POSITIVE_INFINITY,
    bytesMax: Number.POSITIVE_INFINITY,
    processorMsMax: Number.POSITIVE_INFINITY,
  });
