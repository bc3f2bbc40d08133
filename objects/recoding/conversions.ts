/**
 * Converts buckets to a code or a class of disks: new objects at once, and stored objects later.
 */
import { Failure } from '#common';
import type { Code } from '#quorum';
import type { DiskClass } from '#ring';
import { chosenDisks, disksField } from '../blobs/blob-layout.ts';
import { builtInPolicyOf } from '../blobs/coding-policies.ts';
import type { Container, ContainerService } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import { regionsOf } from '../regions/bucket-regions.ts';
import { BucketWalker } from '../walker/bucket-walker.ts';
import { visitRecodeTask } from './recode-job.ts';
import { keyOf, type RecodeTask } from './recode-queue.ts';

export interface ConversionState {
  /** The code, such as `4+2`. */
  readonly erasure_code: string | null;
  /** Null if the size of an object decides. */
  readonly disks: DiskClass | null;
  /** If false, `disks` has no effect. */
  readonly has_disk_classes: boolean;
  /** The objects and versions that a running conversion has finished. */
  readonly converted_objects: number | null;
  /** The number of objects that a conversion skips, by reason. Shown for a week after its end. */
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
      {
        objects: { containers },
        clock: context.clock,
        log: context.log,
        observers: context.observers,
      },
      {
        name: 'erasure coding',
        everyMs: 60_000,
        queue: context.recodes,
        visit: (visit, task) => visitRecodeTask(context, visit, task),
      },
    );
  }

  async start(container: Container, code: Code): Promise<void> {
    const { coding } = this.context;
    const policy = builtInPolicyOf(code);
    coding.check(policy);
    const converted = await this.containers.update(container, (present) => {
      if (chosenDisks(present) === 'ssd') throw codedOnSsds(container);
      if (regionsOf(present) === undefined) return { policy };
      const message = `Bucket ${container.name} has copies in other regions, so its storage policy cannot change. Transition its objects to a coded storage class instead`;
      throw objectFailure('policy-unavailable', message);
    });
    await this.convert(converted);
  }

  /** May repeat the present choice, which moves the objects that are on the other class. */
  async setDisks(container: Container, disks: DiskClass | 'auto'): Promise<void> {
    const { coding, blobs } = this.context;
    const change = ({ policy, system: { [disksField]: _, ...system } }: Container) => {
      if (disks === 'ssd' && coding.codeOf(policy) !== undefined) throw codedOnSsds(container);
      return { system: disks === 'auto' ? system : { ...system, [disksField]: disks } };
    };
    const changed = await this.containers.update(container, change, { frees: true });
    if (blobs.classes?.isInUse === true) await this.convert(changed);
  }

  private async convert(container: Container): Promise<void> {
    this.context.changed.note('created', container);
    await this.context.recodes.addContainer(container);
    this.work.wake();
  }

  async show(container: Container): Promise<ConversionState> {
    const code = this.context.coding.codeOf(container.policy);
    const hasClasses = this.context.blobs.classes?.isInUse === true;
    const task = code || hasClasses ? await this.context.recodes.find(keyOf(container)) : undefined;
    const left = task && {
      shared: task.shared,
      too_large: task.tooLarge,
      unreadable: task.unreadable,
    };
    return {
      erasure_code: code ? `${code.k}+${code.m}` : null,
      disks: chosenDisks(container) ?? null,
      has_disk_classes: hasClasses,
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

function codedOnSsds({ name }: Container): Failure {
  const message = `Bucket ${name} cannot have both an erasure code and --disks ssd, because fragments are stored on hard disks. Use replicas, or --disks auto`;
  return objectFailure('policy-unavailable', message);
}
