/** One way to ask over Swift and S3, now at one API node and now at another: every answer is counted, and its status is 0 when there was none. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { CloudInfo } from '../../support/cloud.ts';
import type { S3Answer, S3Call } from '../../support/s3-client.ts';
import { StormEndpoint } from './endpoint.ts';
import { type Figures, unanswered } from './figures.ts';

export type Dialect = 'swift' | 's3';

const afterFailureMs = 250;

export class StormClient {
  private readonly doors: readonly StormEndpoint[];
  private readonly figures: Figures;
  private asked = 0;

  constructor(fronts: readonly CloudInfo[], figures: Figures) {
    this.doors = fronts.map((info) => new StormEndpoint(info));
    this.figures = figures;
  }

  get frontCount(): number {
    return this.doors.length;
  }

  async close(): Promise<void> {
    for (const door of this.doors) await door.close();
  }

  /** `what` is the kind of request that it counts as. Whoever asks next is at another API node: what one has written is read at the other. */
  async ask(dialect: Dialect, what: string, call: S3Call): Promise<S3Answer> {
    const door = this.doors[this.asked % this.doors.length];
    if (door === undefined) throw new Error('no fronts');
    this.asked += 1;
    const inForce = this.figures.fault;
    const beganMs = performance.now();
    const answer = await (dialect === 's3' ? door.askS3(call) : door.askSwift(call)).catch(
      (error: unknown) => {
        if (!(error instanceof Error)) throw error;
        // The API node was killed, is not there yet, or took too long.
        return { status: unanswered, headers: {}, body: Buffer.from(error.message) };
      },
    );
    // What struck in the midst of a request is what it suffered from.
    const fault = inForce === 'none' ? this.figures.fault : inForce;
    this.figures.add(`${dialect} ${what}`, fault, answer.status, performance.now() - beganMs);
    if (answer.status === unanswered || answer.status >= 500) await sleep(afterFailureMs);
    return answer;
  }
}
