/** Converts buckets to an erasure code: new objects at once, and stored ones in the background. */
import { Failure } from '#common';
import type { Code } from '#quorum';
import { builtInPolicyOf } from '../blobs/coding-policies.ts';
import type { Container, ContainerService } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import { regionsOf } from '../regions/bucket-regions.ts';
import { BucketWalker } from '../walker/bucket-walker.ts';
import { recodeTurn } from './recode-job.ts';
import { keyOf, type RecodeTask } from './recode-queue.ts';

export interface ConversionState {
  /** Such as `4+2`. */
  readonly erasure_code: string | null;
  /** The objects and versions that a running conversion has finished. */
  readonly converted_objects: number | null;
  /** Those that it leaves as they are, by the reason. They are shown for a week after its end. */
  readonly unconverted: Readonly<Record<'shared' | 'too_large' | 'unreadable', number>> | null;
}

export class Conversions {
  readonly work: BucketWalker<RecodeTask>;
  private readonly context: ObjectContext;
  private readonly containers: ContainerService;

  /** `containers` acts on this region alone. */
  constructor(context: ObjectContext, containers: ContainerService) {
    this.context = context;
    this.containers = containers;
    this.work = new BucketWalker(
      { objects: { containers }, clock: context.clock, log: context.log },
      {
        name: 'erasure coding',
        everyMs: 60_000,
        queue: context.recodes,
        visit: (turn, task) => recodeTurn(context, turn, task),
      },
    );
  }

  async start(container: Container, code: Code): Promise<void> {
    const { coding, changed, recodes } = this.context;
    const policy = builtInPolicyOf(code);
    coding.check(policy);
    const converted = await this.containers.update(container, (present) => {
      if (regionsOf(present) === undefined) return { policy };
      const message = `Bucket ${container.name} has copies in other regions, so its storage policy cannot change. Transition its objects to a coded storage class instead`;
      throw objectFailure('policy-unavailable', message);
    });
    changed.note('created', converted);
    await recodes.addContainer(converted);
    this.work.wake();
  }

  async show(container: Container): Promise<ConversionState> {
    const code = this.context.coding.codeOf(container.policy);
    const task = code && (await this.context.recodes.find(keyOf(container)));
    const left = task && {
      shared: task.shared,
      too_large: task.tooLarge,
      unreadable: task.unreadable,
    };
    return {
      erasure_code: code ? `${code.k}+${code.m}` : null,
      converted_objects: task?.endedUs === 0 ? task.visited - task.tooLarge : null,
      unconverted: left ?? null,
    };
  }

  /** The bucket keeps its code, for new objects and for those that are converted. */
  async cancel(container: Container): Promise<void> {
    const { recodes } = this.context;
    const key = keyOf(container);
    const task = await recodes.read({ key });
    if (task === undefined) {
      const message = `No conversion of bucket ${container.name} is running`;
      throw new Failure('conflict', 'conversion-missing', message);
    }
    await recodes.advance({ key }, task, undefined);
    await this.work.interrupt(key);
  }
}
