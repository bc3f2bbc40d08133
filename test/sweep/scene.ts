/**
 * One operation on one kind, and the rules that each of its runs must keep.
 *
 * 1. Start from the scene's image, and run the operation, its job and the deletion queue. One call
 *    fails as planned.
 * 2. Restart after a crash, and let the background work finish.
 * 3. Compare what a client sees with the views before and after a run without faults.
 * 4. If the operation failed, repeat it, and compare again.
 * 5. From each stored state that is new, restart and delete everything of the kind, in two orders.
 */
import { isFailure, messageOf, seededRandom } from '#common';
import { checkFixture, checkSame, eraseKind, type Stored, Violation } from './fixture/fixture.ts';
import type { Kind, Subject } from './fixture/kinds.ts';
import { Refusal } from './fixture/requests.ts';
import { readView, unitsOf } from './fixture/view.ts';
import { collectGarbage } from './machine/collect-garbage.ts';
import type { Call, Plan } from './machine/faults.ts';
import { jobs } from './machine/jobs.ts';
import type { MemoryCloud } from './machine/memory-cloud.ts';
import { differenceOf, type Image } from './machine/stores.ts';
import type { Operation } from './operations/operation.ts';
import type { Snapshot } from './snapshot.ts';

type Units = ReadonlyMap<string, string>;

/** `done`, `crashed`, or the status or code of an error. */
type Answer = string;

type Freeing = 'at once' | 'with the collector';

interface Outcome {
  readonly cloud: MemoryCloud;
  readonly answer: Answer;
  readonly calls: readonly Call[];
}

interface Expected {
  readonly answer: Answer;
  readonly units: Units;
}

interface Setting {
  readonly snapshot: Snapshot;
  readonly operation: Operation<MemoryCloud>;
  readonly kind: Kind;
  readonly subject: Subject;
  readonly isThorough: boolean;
}

/** All attempts end at this time, so that their retries store the same rows. */
const attemptMs = 3 * 3_600_000;
const shownUnit = 'what the operation shows';

export class Scene {
  /** Of the run without faults. */
  calls: readonly Call[] = [];
  answer: Answer = '';
  private readonly setting: Setting;
  private readonly image: Image;
  private readonly made: string;
  private old: Units = new Map();
  private once: Units = new Map();
  private twice: Expected | undefined;
  /** The views of the stored states that have been checked. */
  private readonly views = new Map<string, Units>();
  /** The stored states from which the operation was repeated after a crash. */
  private readonly restarts = new Set<string>();

  /** Undefined if the cloud refuses the preparation, as it refuses versioning beside an archive. */
  static async prepare(given: Setting): Promise<Scene | undefined> {
    const { snapshot, operation, subject } = given;
    const makesVolume = operation.changes.includes('volume new');
    const has = [...given.kind.has, ...(makesVolume ? (['volume'] as const) : [])];
    const setting = { ...given, kind: { ...given.kind, has } };
    const { prepare } = operation;
    if (prepare === undefined) return new Scene(setting, snapshot.image, '');
    return await snapshot.on(snapshot.image, async (cloud) => {
      let made: unknown;
      const answer = await cleanAnswerOf(prepare(cloud, subject).then((one) => (made = one)));
      await finish(cloud, operation);
      const image = await cloud.machine.stores.image();
      return answer === 'done' ? new Scene(setting, image, String(made)) : undefined;
    });
  }

  private constructor(setting: Setting, image: Image, made: string) {
    [this.setting, this.image, this.made] = [setting, image, made];
  }

  /** The run without faults, which defines the new state. */
  async runClean(): Promise<void> {
    const { snapshot, operation } = this.setting;
    this.old = await snapshot.on(this.image, (cloud) => this.look(cloud));
    const { cloud, answer, calls } = await this.attempt(undefined);
    [this.calls, this.answer] = [calls, answer];
    const image = await cloud.machine.stores.image();
    this.once = await cloud.machine.run(this.look(cloud));
    const mayChange = (unit: string) =>
      answer === 'done' &&
      (unit === shownUnit || operation.changes.some((one) => names(one, unit)));
    const others = (units: Units) => new Map([...units].filter(([unit]) => !mayChange(unit)));
    checkSame('it changed more than its target', others(this.old), others(this.once));
    if (operation.isRefused && answer === 'done') throw new Violation('it was not refused');
    const mustFree = answer === 'done' || operation.isResumed !== true;
    await this.checkStored(image, this.once, mustFree ? 'at once' : undefined);
    this.views.set(`${await this.digestOf(image)} ${mustFree}`, this.once);
  }

  /** Whether the run without faults did what the operation is there for. */
  get hasEffect(): boolean {
    const { changes, isRefused, job } = this.setting.operation;
    const [wanted] = changes;
    if (this.answer !== 'done' || wanted === undefined) return isRefused ?? this.answer === 'done';
    const counts = (unit: string) =>
      names(wanted, unit) || (unit === shownUnit && (job === undefined || wanted === 'bucket'));
    const units = [...this.old.keys(), ...this.once.keys()];
    return units.some((unit) => counts(unit) && this.old.get(unit) !== this.once.get(unit));
  }

  async run(plan: Plan): Promise<void> {
    const { cloud, answer, calls } = await this.attempt(plan);
    if (calls[plan.at]?.name !== this.calls[plan.at]?.name)
      throw new Violation('the run does not replay');
    if (answer === 'done' && this.answer !== 'done')
      throw new Violation(`it succeeded, but without a fault it answers ${this.answer}`);
    const mustFree = answer === 'done' || this.setting.operation.isResumed !== true;
    // After an unknown outcome, caches may differ from the stored state.
    const mayBeStale = plan.mode === 'after' || this.setting.isThorough;
    if (answer !== 'done' && this.answer === 'done' && this.setting.operation.isPiecewise)
      return await this.retry(cloud);
    const { seen, digest } = await this.observe(cloud, { mustFree, mayBeStale });
    if (answer === 'done') return checkSame('after a success', this.once, seen);
    // A workflow that reports its failure has undone its steps.
    if (plan.mode === 'outage after' && answer === '409')
      checkSame('after a rollback', this.old, seen);
    checkEither(`after ${answer}`, [this.old, this.once], seen);
    if (this.answer !== 'done' || (answer === 'crashed' && this.restarts.has(digest))) return;
    if (answer === 'crashed') this.restarts.add(digest);
    await this.retry(cloud);
  }

  /** If the first attempt had its effect, the retry is like a second run without faults. */
  private async retry(cloud: MemoryCloud): Promise<void> {
    const answer = await this.repeat(cloud);
    if (this.twice === undefined) {
      const clean = (await this.attempt(undefined)).cloud;
      const second = await this.repeat(clean);
      this.twice = { answer: second, units: await clean.machine.run(this.look(clean)) };
    }
    if (answer !== 'done' && answer !== this.twice.answer)
      throw new Violation(`the retry answers ${answer}`);
    const { seen } = await this.observe(cloud, {
      mustFree: true,
      mayBeStale: this.setting.isThorough,
    });
    checkEither('after the retry', [this.once, this.twice.units], seen);
  }

  private async repeat(cloud: MemoryCloud): Promise<Answer> {
    const { operation, subject } = this.setting;
    const answer = await cloud.machine.run(answerOf(operation.act(cloud, subject, this.made)));
    await cloud.machine.run(finish(cloud, operation));
    return answer;
  }

  private async attempt(plan: Plan | undefined): Promise<Outcome> {
    const { snapshot, operation, subject } = this.setting;
    let cloud = await snapshot.start(this.image);
    const { machine } = cloud;
    let answer = 'crashed';
    if (this.setting.kind.has.includes('volume')) await machine.run(machine.volumes());
    machine.faults.arm(plan);
    const judge = plan === undefined ? cleanAnswerOf : answerOf;
    const working = async () => {
      answer = await judge(operation.act(cloud, subject, this.made));
      await judge(finish(cloud, operation));
    };
    const result = await machine.settle(working());
    machine.faults.disarm();
    if (result?.status === 'rejected') throw result.reason;
    if (result === undefined)
      cloud = await snapshot.start(await machine.stores.image(seededRandom(plan?.at ?? 0)));
    // A job may first end the round that failed, or wait for the lease of a machine that crashed.
    await cloud.machine.run(finish(cloud, operation).then(() => finish(cloud, operation)));
    const { clock } = cloud.machine.parts;
    await cloud.machine.run(clock.sleep((this.image.nowUs - clock.nowUs()) / 1000 + attemptMs));
    return { cloud, answer, calls: machine.faults.calls };
  }

  private async observe(cloud: MemoryCloud, how: { mustFree: boolean; mayBeStale: boolean }) {
    const image = await cloud.machine.stores.image();
    const digest = `${await this.digestOf(image)} ${how.mustFree}`;
    const known = this.views.get(digest);
    const seen = (!how.mayBeStale && known) || (await cloud.machine.run(this.look(cloud)));
    if (known === undefined) {
      await this.checkStored(image, seen, how.mustFree ? 'with the collector' : undefined);
      this.views.set(digest, seen);
    }
    return { seen, digest };
  }

  private async digestOf(image: Image): Promise<string> {
    return (await differenceOf(this.image, image)).digest;
  }

  private async look(cloud: MemoryCloud): Promise<Units> {
    const { kind, subject, operation } = this.setting;
    const units = unitsOf(await readView(cloud, kind, subject));
    const shown = await operation.shows?.(cloud, subject).catch(answerTo);
    return units.set(shownUnit, JSON.stringify(shown ?? null));
  }

  private async checkStored(image: Image, seen: Units, frees: Freeing | undefined): Promise<void> {
    const { snapshot, kind, subject } = this.setting;
    const stored: Stored = {
      kind,
      subject,
      units: new Map([...seen].filter(([unit]) => unit !== shownUnit)),
    };
    const isForeign = (key: string) => snapshot.isForeign(key, subject.kind);
    const erase = async (cloud: MemoryCloud, isReversed: boolean) => {
      const { machine } = cloud;
      const before = await collectGarbage(machine, isForeign);
      const drain = () => machine.drain();
      const hasOtherOrder = await eraseKind(cloud, stored, { isReversed, drain });
      const { keys } = await differenceOf(snapshot.image, await machine.stores.image());
      await checkFixture(cloud, snapshot.touchedBy(keys, subject.kind));
      const after = await collectGarbage(machine, isForeign);
      if (frees !== undefined && after.kept > 0)
        throw new Violation('deleting everything does not free everything');
      if (frees === 'at once' && before.freed + after.freed > 0)
        throw new Violation('although no call failed, only the collector frees everything');
      return hasOtherOrder;
    };
    const takesTurns = !this.setting.isThorough && this.views.size > 0;
    const isReversed = takesTurns && this.views.size % 2 === 1;
    if ((await snapshot.on(image, (cloud) => erase(cloud, isReversed))) && !takesTurns)
      await snapshot.on(image, (cloud) => erase(cloud, true));
  }
}

/** The job runs once its work is due. The deletion queue follows it. */
async function finish(cloud: MemoryCloud, { job }: Pick<Operation, 'job'>): Promise<void> {
  await cloud.machine.drain();
  if (job === undefined) return;
  await jobs[job](cloud);
  await cloud.machine.drain();
}

const answerOf = (work: Promise<unknown>): Promise<Answer> => work.then(() => 'done', answerTo);

/** Without a fault the cloud may refuse a kind, but an outage must not pass for a refusal. */
const cleanAnswerOf = (work: Promise<unknown>): Promise<Answer> =>
  work.then(
    () => 'done',
    (error: unknown) => {
      const isRefused =
        error instanceof Refusal
          ? error.status < 500
          : isFailure(error) && ['invalid', 'denied', 'missing', 'conflict'].includes(error.kind);
      if (isRefused) return answerTo(error);
      throw new Violation(`it fails although no call did: ${messageOf(error)}`, { cause: error });
    },
  );

function answerTo(error: unknown): Answer {
  if (error instanceof Refusal && error.status !== 500) return String(error.status);
  if (isFailure(error) && error.kind !== 'bug') return error.code;
  throw new Violation(`an internal error: ${messageOf(error)}`, { cause: error });
}

/** Whether an entry of `Operation.changes` names the unit. */
function names(change: string, unit: string): boolean {
  const [type, end = ''] = change.split(' ');
  return unit.startsWith(`${type} `) && unit.endsWith(end);
}

/** Each unit is wholly as in one of the two. */
function checkEither(when: string, [one, other]: readonly [Units, Units], seen: Units): void {
  for (const unit of new Set([...one.keys(), ...other.keys(), ...seen.keys()])) {
    const [first, second, found] = [one, other, seen].map((units) => units.get(unit) ?? 'absent');
    if (found !== first && found !== second)
      throw new Violation(`${when}: ${unit} is [${found}], neither [${first}] nor [${second}]`);
  }
}
