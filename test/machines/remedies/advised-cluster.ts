/** Three members with stored objects, on which tests create faults and follow the advice. */

import { afterAll, beforeAll, beforeEach, expect } from 'vitest';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import { lightCloud } from '../../support/light-clouds.ts';
import { shellOf } from '../../support/machines/machine-shell.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { TestMachines } from '../../support/machines/test-machines.ts';
import { followAdvice, type Shell } from '../../support/printed-advice.ts';
import { type S3Call, S3Client, type S3Keys } from '../../support/s3-client.ts';

const settings = {
  ...lightCloud,
  replicator: { settleMs: 50, passEveryMs: 1_000 },
};
/** A bucket's small objects are in one partition, so many buckets cover the ring. */
const bodies = new Map(
  Array.from({ length: 12 }, (_, at) => [`/bucket${at}`, noise(1 + at * 20_000, `${at}`)]),
);

export class AdvisedCluster {
  machines!: TestMachines;
  private keys!: S3Keys;

  /** Registers the hooks of a test file. The machines beyond the third stay empty. */
  constructor(name: string, { count = 3, only = 'storage', more = {} } = {}) {
    beforeAll(async () => {
      this.machines = await TestMachines.start(name, { count });
      const [first, ...others] = [this.get('m1'), this.get('m2'), this.get('m3')] as const;
      first.writeSettings({ ...settings, ...more });
      const up = ['up', '--only', only, '--host', first.address, ...first.deviceOptions];
      const invitation = await first.pileus(up);
      await Promise.all(others.map((machine) => this.machines.join(machine, invitation)));
      this.keys = (await first.info()).s3;
      for (const [path, body] of bodies) {
        await this.s3(first, { method: 'PUT', path });
        await this.s3(first, { method: 'PUT', path: `${path}/key`, body });
      }
      await this.untilHealthy(first);
    });
    beforeEach(({ onTestFailed }) =>
      onTestFailed(() => console.log(`Logs: ${this.machines.keepLogs()}`)),
    );
    afterAll(() => this.machines.remove());
  }

  get(name: string): TestMachine {
    return this.machines.get(name);
  }

  shell(at: TestMachine): Shell {
    return shellOf(this.machines, at);
  }

  /** The running members, with the controller first. */
  async byRole(at: TestMachine): Promise<[TestMachine, TestMachine, TestMachine]> {
    const members = (await at.status()).machines
      .filter(({ kind }) => kind === 'member')
      .sort((one, other) => Number(other.controller) - Number(one.controller));
    const [first = '', second = '', third = ''] = members.map(({ name }) => name);
    return [this.get(first), this.get(second), this.get(third)];
  }

  /** The error message of a command that must fail. */
  async refusal(at: TestMachine, ...args: string[]): Promise<string> {
    const { code, stderr } = await at.run([at.program, ...args, '--data', at.data]);
    expect(code, stderr).toBe(6);
    return stderr;
  }

  /** Joins `machine` with empty disks, as `output` advises. */
  async replace(machine: TestMachine, at: TestMachine, output: string): Promise<void> {
    machine.wipe();
    await machine.powerOn();
    await this.machines.join(machine, await followAdvice('add-member', output, this.shell(at)));
  }

  async untilHealthy(at: TestMachine): Promise<void> {
    await until(async () => {
      const { problems, healthy, ring } = await at.status();
      expect({ problems, healthy }).toEqual({ problems: [], healthy: true });
      expect(ring.state).not.toBe('running');
    });
    // The removal of a member replaces them.
    this.keys = (await at.info()).s3;
    await this.expectObjects(at);
  }

  async expectObjects(at: TestMachine): Promise<void> {
    for (const [path, body] of bodies) {
      const answer = await this.s3(at, { method: 'GET', path: `${path}/key` });
      expect([path, answer.status, answer.body.equals(body)]).toEqual([path, 200, true]);
    }
  }

  private s3(at: TestMachine, request: S3Call) {
    const client = new S3Client(`http://${at.address}:8081`, this.keys);
    return client.send(request).finally(() => client.close());
  }
}
