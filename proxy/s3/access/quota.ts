/** Applies Swift's container and account quotas to S3 writes. */
import type { Container, ObjectService } from '#objects';
import { quotasOf } from '../../access/quotas.ts';
import { S3Failure } from '../reply/s3-failure.ts';

export class Quotas {
  private readonly objects: ObjectService;

  constructor(objects: ObjectService) {
    this.objects = objects;
  }

  async check(container: Container, bytes: number): Promise<void> {
    await this.checkContainer(container, bytes);
    const { account } = container;
    const quotas = quotasOf(await this.objects.accounts.peek(account));
    const [first] = quotas.filter(({ policy }) => policy === undefined);
    if (first === undefined) return;
    const used = await this.objects.accounts.recentUsage(account, container);
    for (const { kind, policy, limit } of quotas)
      if (
        policy === undefined &&
        (kind === 'bytes' ? used.bytes + bytes : used.objects + 1) > limit
      )
        throw new S3Failure('QuotaExceeded');
  }

  private async checkContainer(container: Container, bytes: number): Promise<void> {
    const { 'quota-bytes': bytesMax, 'quota-count': countMax } = container.metadata;
    if (bytesMax === undefined && countMax === undefined) return;
    const used = await this.objects.containers.usage(container);
    const after = used.bytes + (used.versionBytes ?? 0) + bytes;
    if (exceeds(bytesMax, after) || exceeds(countMax, used.objects + 1))
      throw new S3Failure('QuotaExceeded');
  }
}

function exceeds(limit: string | undefined, value: number): boolean {
  return limit !== undefined && /^\d+$/.test(limit) && value > Number(limit);
}
