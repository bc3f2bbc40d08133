/** A member on this machine's loopback, with ports of its own. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { CallName, CallResult } from '#core/control/calls/call-table';
import { type DataFolder, dataFolder, findRunningPid } from '#membership/folder/data-folder';
import { portOf, type Service } from '#membership/ports';
import { call } from '#server/operator/client';
import { freePortBase, launcher, runOk } from './cloud.ts';
import { type S3Call, S3Client, type S3ClientResponse, type S3Keys } from './s3-client.ts';

export class LoopbackMember {
  readonly folder: DataFolder;
  readonly portBase: number;

  constructor({ data, portBase }: { readonly data: string; readonly portBase: number }) {
    this.folder = dataFolder(data);
    this.portBase = portBase;
  }

  /** An empty member, in a folder next to this one's. */
  async sibling(name: string): Promise<LoopbackMember> {
    const data = join(this.folder.root, '..', name);
    return new LoopbackMember({ data, portBase: await freePortBase() });
  }

  url(service: Service, path = ''): string {
    return `http://127.0.0.1:${portOf(this.portBase, service)}${path}`;
  }

  pileus(...args: string[]): Promise<string> {
    return runOk(launcher, [...args, '--data', this.folder.root]);
  }

  join(token: string, ...options: string[]): Promise<string> {
    return this.pileus('join', token, '--port-base', String(this.portBase), ...options);
  }

  call<Name extends CallName>(name: Name, args: object = {}): Promise<CallResult<Name>> {
    return call(this.folder, name, args);
  }

  read(path: string): string | undefined {
    const file = this.folder.path(path);
    return fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : undefined;
  }

  s3(keys: S3Keys, request: S3Call): Promise<S3ClientResponse> {
    const client = new S3Client(this.url('s3'), keys);
    return client.send(request).finally(() => client.close());
  }

  /** Its planes die with the supervisor. */
  async kill(): Promise<void> {
    const pid = findRunningPid(this.folder);
    if (pid !== undefined) process.kill(pid, 'SIGKILL');
    const answers = () => fetch(this.url('admin', '/health/serving')).then(Boolean, () => false);
    await until(answers, (isUp) => !isUp);
  }
}
