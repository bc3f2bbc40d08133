/** Estimates the progress of a lifecycle round. Buckets count equally, and large ones by page. */
import type { RoundProgress } from '#common';
import type { Container, ObjectService } from '#objects';
import { pageMax } from './context.ts';

export class RoundEstimate {
  private readonly objects: ObjectService;
  private readonly duty: string;
  private bucketsTotal: number | undefined;
  private large: { readonly id: string; readonly pagesTotal: number } | undefined;

  constructor(objects: ObjectService, duty: string) {
    this.objects = objects;
    this.duty = duty;
  }

  /** For a bucket that takes more than one page. It is counted once. */
  async measure(container: Container, pagesDone: number): Promise<void> {
    if (this.large?.id === container.id) return;
    const { objects, versions } = await this.objects.containers.usage(container);
    // A listing of versions shows the current objects again.
    const rows = versions === undefined ? objects : 2 * objects + versions;
    this.large = { id: container.id, pagesTotal: Math.max(rows / pageMax, pagesDone + 1) };
  }

  /** Undefined ends the round. */
  async at(
    position: { readonly buckets: number; readonly pages: number } | undefined,
  ): Promise<RoundProgress | undefined> {
    if (position === undefined) {
      this.bucketsTotal = undefined;
      this.large = undefined;
      return undefined;
    }
    this.bucketsTotal ??= await this.objects.workIndex.count(this.duty);
    const { buckets, pages } = position;
    const share = Math.min(1, pages / (this.large?.pagesTotal ?? Number.POSITIVE_INFINITY));
    return { done: (buckets + share) / Math.max(this.bucketsTotal, buckets + 1), total: 1 };
  }
}
