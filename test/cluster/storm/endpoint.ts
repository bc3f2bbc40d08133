/** Swift and S3 requests to one API node, with a deadline. */

import { Agent, request } from 'undici';
import { systemClock, unlessLate } from '#common';
import { fetch } from '#common/testing/http';
import type { CloudInfo, SwiftSession } from '../../support/cloud.ts';
import { type S3Call, S3Client, type S3ClientResponse } from '../../support/s3-client.ts';

const answerMsMax = 60_000;

export class StormEndpoint {
  private readonly info: CloudInfo;
  private readonly s3: S3Client;
  private readonly agent = new Agent({ connections: 64, pipelining: 1 });
  private session: Promise<SwiftSession> | undefined;

  constructor(info: CloudInfo) {
    this.info = info;
    this.s3 = new S3Client(info.endpoints.s3, info.s3, { pooled: true });
  }

  async close(): Promise<void> {
    this.s3.close();
    await this.agent.destroy();
  }

  async askS3(call: S3Call): Promise<S3ClientResponse> {
    const answer = await unlessLate(systemClock, answerMsMax, this.s3.send(call));
    if (answer === undefined) throw new Error('no answer in time');
    return answer;
  }

  async askSwift(call: S3Call): Promise<S3ClientResponse> {
    this.session ??= this.authenticate();
    const session = await this.session.catch((error: unknown) => {
      this.session = undefined;
      throw error;
    });
    const { statusCode, headers, body } = await request(`${session.url}${call.path}`, {
      method: call.method as 'GET',
      headers: { ...call.headers, 'x-auth-token': session.token },
      dispatcher: this.agent,
      signal: AbortSignal.timeout(answerMsMax),
      ...(call.body === undefined ? {} : { body: call.body }),
    });
    const answer = { status: statusCode, headers, body: Buffer.from(await body.arrayBuffer()) };
    if (statusCode !== 401) return answer;
    this.session = undefined;
    return this.askSwift(call);
  }

  private async authenticate(): Promise<SwiftSession> {
    const { admin, endpoints } = this.info;
    const answer = await fetch(endpoints.swift_auth_v1, {
      headers: {
        'x-auth-user': `${admin.project}:${admin.username}`,
        'x-auth-key': admin.password,
      },
      signal: AbortSignal.timeout(answerMsMax),
    });
    const token = answer.headers.get('x-auth-token');
    const url = answer.headers.get('x-storage-url');
    if (token === null || url === null) throw new Error(`no session: ${answer.status}`);
    return { url, token };
  }
}
