/** A cluster under API writes, with the checks that all failover tests share. */

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, expect } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { Keystone } from '../../support/keystone.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { type MachinesOptions, TestMachines } from '../../support/machines/test-machines.ts';
import { S3Client } from '../../support/s3-client.ts';

export const failoverOf = (machine: TestMachine) =>
  call(dataFolder(machine.data), 'failover-status');

export class Trial {
  machines!: TestMachines;
  acknowledged: string[] = [];
  private token = '';
  private count = 0;

  /** Registers the hooks of a test file. */
  constructor(name: string, options: MachinesOptions = {}) {
    beforeAll(async () => {
      this.machines = await TestMachines.start(name, options);
    });
    beforeEach(({ onTestFailed }) =>
      onTestFailed(() => console.log(`logs: ${this.machines.keepLogs()}`)),
    );
    afterAll(() => this.machines.remove());
  }

  /** The token must outlast every failover. */
  async logIn(): Promise<void> {
    this.token = (await Keystone.open(await this.machines.get('m1').info())).token;
  }

  /** Waits until the running cluster is healthy, and returns its machines by role. */
  async settled() {
    const running = this.machines.all.filter(({ isOn }) => isOn);
    const [any] = running as [TestMachine];
    const status = await until(
      () => failoverOf(any),
      ({ serving, pending }) => serving && pending.length === 0,
    );
    await until(
      () => call(dataFolder(any.data), 'ring-status'),
      ({ state }) => state !== 'running',
    );
    const [witness, third] = running.filter(({ name }) => name !== status.controller) as [
      TestMachine,
      TestMachine,
    ];
    return { controller: this.machines.get(status.controller ?? ''), witness, third };
  }

  /** Creates a project. Returns the HTTP status, or 0 without a response. */
  async write(at: TestMachine, signal = AbortSignal.timeout(60_000)): Promise<number> {
    const name = `p${this.count++}`;
    const [outcome] = await Promise.allSettled([
      this.projects(at, { method: 'POST', body: JSON.stringify({ project: { name } }), signal }),
    ]);
    const status = outcome.status === 'fulfilled' ? outcome.value.status : 0;
    if (status === 201) this.acknowledged.push(name);
    return status;
  }

  /** Writes through all machines from `fault` until `witness` recovers. Returns its pause in s. */
  async during(what: string, witness: TestMachine, fault: () => Promise<unknown>): Promise<number> {
    const over = new AbortController();
    const statuses = new Set<number>();
    let [lastMs, pauseMs, served] = [performance.now(), 0, 0];
    const writers = this.machines.all.map(async (machine) => {
      for (; !over.signal.aborted; await sleep(300)) {
        const status = await this.write(machine, over.signal);
        statuses.add(status);
        if (status !== 201 || machine !== witness) continue;
        pauseMs = Math.max(pauseMs, performance.now() - lastMs);
        lastMs = performance.now();
        served++;
      }
    });
    const more = (count = served) =>
      until(
        async () => served,
        (now) => now >= count + 3,
      );
    try {
      await more();
      await fault();
      await more();
    } finally {
      over.abort();
      await Promise.all(writers);
    }
    console.log(
      `${what}: pause ${(pauseMs / 1000).toFixed(1)} s, statuses ${[...statuses]}, ${this.acknowledged.length} acknowledged`,
    );
    expect.soft([...statuses]).not.toContain(500);
    await this.expectNoLoss(witness);
    return pauseMs / 1000;
  }

  async names(at: TestMachine): Promise<string[]> {
    const { status, text } = await this.projects(at, {});
    expect(status, text).toBe(200);
    return JSON.parse(text).projects.map(({ name }: { name: string }) => name);
  }

  async expectNoLoss(at: TestMachine): Promise<void> {
    const names = new Set(await this.names(at));
    expect(this.acknowledged.filter((name) => !names.has(name))).toEqual([]);
  }

  /** Stores an object if `body` is given, and returns its content. */
  async object(at: TestMachine, name: string, body?: string): Promise<string> {
    const client = new S3Client(`http://${at.address}:8081`, (await at.info()).s3);
    try {
      if (body !== undefined) {
        await client.send({ method: 'PUT', path: '/kept' });
        await client.send({ method: 'PUT', path: `/kept/${name}`, body });
      }
      return (await client.send({ method: 'GET', path: `/kept/${name}` })).body.toString();
    } finally {
      client.close();
    }
  }

  async replace(machine: TestMachine, inviter: TestMachine): Promise<void> {
    machine.wipe();
    await machine.powerOn();
    await this.machines.join(machine, await inviter.pileus(['invite']));
  }

  private async projects(at: TestMachine, init: RequestInit) {
    const headers = { 'x-auth-token': this.token, 'content-type': 'application/json' };
    const response = await fetch(`http://${at.address}:8082/v3/projects`, { ...init, headers });
    return { status: response.status, text: await response.text() };
  }
}
