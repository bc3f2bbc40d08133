/** A simulated client and the operator, as the sweep's kinds and operations call them. */
import type { CallArguments, CallName } from '#core/control/calls/call-table';
import type { Request, Response } from '../../../sweep/fixture/cloud.ts';
import { type Contents, contentsOf } from '../../../sweep/fixture/contents.ts';
import { Refusal } from '../../../sweep/fixture/requests.ts';
import type { Blueprint } from '../blueprint.ts';
import type { Operator } from '../operator/operator.ts';
import type { World } from '../world.ts';
import type { ObjectClient } from './object-client.ts';

export interface CloudParts {
  readonly world: World;
  readonly operator: Operator;
  readonly account: string;
  readonly contents: Contents;
}

export function contentsFor({ settings: { proxy } }: Blueprint): Contents {
  const sectorsAbove = (bytes: number) => bytes + 512 - (bytes % 512);
  const blobBytes = sectorsAbove(proxy.inlineBytesMax);
  const largeBytes = Math.max(2 * blobBytes, sectorsAbove(proxy.partBytesMin));
  return contentsOf({ blobBytes, largeBytes });
}

export class SubjectCloud {
  readonly account: string;
  readonly contents: Contents;
  /** A write has failed, and may take effect later. */
  isInDoubt = false;
  private readonly parts: CloudParts;
  private readonly client: ObjectClient;

  constructor(parts: CloudParts, client: ObjectClient) {
    this.parts = parts;
    this.client = client;
    this.account = parts.account;
    this.contents = parts.contents;
  }

  async s3(request: Request): Promise<Response> {
    return this.judge(request, await this.client.s3(request));
  }

  async swift(request: Request): Promise<Response> {
    return this.judge(request, await this.client.swift(request));
  }

  async operator<Name extends CallName>(name: Name, args: CallArguments<Name>) {
    const { operator } = this.parts;
    // The faults spare only a code that the cloud recommends.
    const advice = 'code' in args ? await operator.attempt('forecast-code', {}) : undefined;
    const code = advice?.code && { code: advice.code };
    const result =
      'code' in args && !code ? undefined : await operator.attempt(name, { ...args, ...code });
    if (result !== undefined) return result;
    this.isInDoubt = true;
    throw new Refusal({ method: 'POST', path: name }, 503, Buffer.alloc(0));
  }

  async instant(): Promise<number> {
    const { time } = this.parts.world;
    await time.sleep(2);
    const atMs = Math.floor(time.nowUs() / 1000);
    await time.sleep(2);
    return atMs;
  }

  private judge(request: Request, response: Response & { readonly isCut: boolean }): Response {
    const status = response.isCut ? 503 : response.status;
    if (!isWrite(request)) return { ...response, status };
    const isLate = status < 300 && /<Error>|Response Status: 5/.test(String(response.body));
    if (status >= 500 || isLate) this.isInDoubt = true;
    return { ...response, status };
  }
}

const isWrite = ({ method }: Request): boolean => method !== 'GET' && method !== 'HEAD';
