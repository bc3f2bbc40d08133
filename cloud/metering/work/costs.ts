/** Costs in the units of a request budget. One unit is about 40 ns of processor time. */
import { Budget } from '#common';

export const costs = {
  /** A SQL statement, and each row that it returns. */
  statement: 10_000,
  row: 150,
  /** A read or a listing of the cluster's rows, and a write. */
  partRead: 1_000,
  partWrite: 1_000,
  /** A stored point that is decoded and kept. */
  point: 2,
  /** A sample that passes through a node of a PromQL expression. */
  sample: 3,
  /** A sample that is sorted or grouped. */
  groupedSample: 8,
  /** A label of a new label set. */
  label: 16,
  /** A character of a PromQL query, and of a regular expression. */
  queryCharacter: 80,
  patternCharacter: 100,
  /** An instruction of a compiled regular expression. */
  patternInstruction: 180,
  /** A point of a response, as text. */
  promPoint: 10,
  measureRow: 30,
} as const;

/** What a task may use on the thread that serves requests: about 10 ms. */
export const inlineMax = { values: 250_000, bytes: 4 * 2 ** 20 };

/** For the cloud's internal work. */
export const unlimited = (): Budget =>
  new Budget({
    subject: 'The work',
    remedy: '',
    valuesMax: Number.POSITIVE_INFINITY,
    bytesMax: Number.POSITIVE_INFINITY,
    processorMsMax: Number.POSITIVE_INFINITY,
  });
