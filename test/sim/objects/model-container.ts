/** The containers of the object simulation, and their expected state. */
import type { Mode } from './versions-model.ts';

export interface ContainerPlan {
  readonly name: string;
  readonly mode: Mode;
  readonly names: readonly string[];
  /** How its versioning state changes during the run. */
  readonly changes?: 'turned-on' | 'now-and-then';
  /** Every other version is locked for a while. */
  readonly isLocking?: boolean;
  /** Lifecycle rules in their stored form. */
  readonly rules?: string;
}

export class ModelContainer {
  readonly plan: ContainerPlan;
  mode: Mode;
  /** Each locked write's retention date, in seconds. */
  readonly locks = new Map<number, number>();

  constructor(plan: ContainerPlan) {
    this.plan = plan;
    this.mode = plan.mode;
  }

  get name(): string {
    return this.plan.name;
  }
}

/** Short, so that transitions and expirations happen during an episode's faults. */
export const lifecycleDayMs = 2 * 60_000;

const rule = (name: string, prefix: string, action: string): string =>
  `<Rule><ID>${name}</ID><Status>Enabled</Status><Filter><Prefix>${prefix}</Prefix></Filter>${action}</Rule>`;

const move = '<Transition><Days>1</Days><StorageClass>GLACIER_IR</StorageClass></Transition>';
const moveOlder =
  '<NoncurrentVersionTransition><NoncurrentDays>1</NoncurrentDays><StorageClass>GLACIER_IR</StorageClass></NoncurrentVersionTransition>';
const expire = '<Expiration><Days>1</Days></Expiration>';
const expireOlder =
  '<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>';

const names = ['a', 'b', '長い名前'.repeat(12)];

export const containerPlans: readonly ContainerPlan[] = [
  {
    name: 'plain',
    mode: 'off',
    names: [...names, 'old/a', 'old/b'],
    rules: rule('moves', 'a', move) + rule('expires', 'old/', expire),
  },
  {
    name: 'kept',
    mode: 'on',
    names,
    isLocking: true,
    rules: rule('moves', '', move + moveOlder),
  },
  { name: 'moody', mode: 'on', names, changes: 'now-and-then' },
  {
    name: 'ruled',
    mode: 'on',
    names: ['a', 'b', 'old/a', 'old/b'],
    changes: 'now-and-then',
    rules: rule('tidies', '', expireOlder) + rule('expires', 'old/', expire),
  },
];
