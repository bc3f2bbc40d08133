/** A Swift and S3 client that alternates between API nodes and records each response. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { CloudInfo } from '../../support/cloud.ts';
import type { S3Call, S3ClientResponse } from '../../support/s3-client.ts';
import { StormEndpoint } from './endpoint.ts';
import { type Figures, unanswered } from './figures.ts';

export type Dialect = 'swift' | 's3';

const afterFailureMs = 250;

export class StormClient {
  private readonly endpoints: readonly StormEndpoint[];
  private readonly figures: Figures;
  private requestCount = 0;

  constructor(fronts: readonly CloudInfo[], figures: Figures) {
    this.endpoints = fronts.map((info) => new StormEndpoint(info));
    this.figures = figures;
  }

  get frontCount(): number {
    return this.endpoints.length;
  }

  async close(): Promise<void> {
    for (const endpoint of this.endpoints) await endpoint.close();
  }

  /** `what` is the kind of request in the figures. The next request goes to another API node. */
  async request(dialect: Dialect, what: string, call: S3Call): Promise<S3ClientResponse> {
    const endpoint = this.endpoints[this.requestCount % this.endpoints.length];
    if (endpoint === undefined) throw new Error('no fronts');
    this.requestCount += 1;
    const inForce = this.figures.fault;
    const beganMs = performance.now();
    const answer = await (dialect === 's3' ? endpoint.askS3(call) : endpoint.askSwift(call)).catch(
      (error: unknown) => {
        if (!(error instanceof Error)) throw error;
        // The API node was killed, has not started yet, or timed out.
        return { status: unanswered, headers: {}, body: Buffer.from(error.message) };
      },
    );
    // A fault that began during the request is charged for it.
    const fault = inForce === 'none' ? this.figures.fault : inForce;
    this.figures.add(`${dialect} ${what}`, fault, answer.status, performance.now() - beganMs);
    if (answer.status === unanswered || answer.status >= 500) await sleep(afterFailureMs);
    return answer;
  }
}
