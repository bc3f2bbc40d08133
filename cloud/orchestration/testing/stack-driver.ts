/** Drives one stack in tests, through any client of the orchestration API. */

import { basename } from 'node:path';
import { until } from '#common/testing/until';

// biome-ignore lint/suspicious/noExplicitAny: a parsed answer has whatever shape the API gave it
export type Parsed = any;
export type Json = Readonly<Record<string, unknown>>;

/** `path` begins with `/stacks`. */
export type CallStacks = (
  method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE',
  path: string,
  body?: Json,
) => Promise<Parsed>;

export const get = (resource: string) => ({ get_resource: resource });
export const of = (type: string, properties: Json = {}, more: Json = {}) => ({
  type: `OS::${type}`,
  properties,
  ...more,
});
export const hot = (resources: Json) => ({ heat_template_version: '2021-04-16', resources });

export const failing = (resources: Json): Json => ({
  ...resources,
  bad: of('Heat::TestResource', { fail: true }, { depends_on: Object.keys(resources) }),
});

export class StackDriver {
  private readonly call: CallStacks;
  private readonly name: string;
  private readonly ended: ((id: string) => Promise<void>) | undefined;
  private path = '';

  /** `ended` is a cheaper way to wait for a change, for tests that can read the database. */
  constructor(call: CallStacks, name: string, ended?: (id: string) => Promise<void>) {
    this.ended = ended;
    this.call = call;
    this.name = name;
  }

  async create(resources: Json, more: Json = {}): Promise<string> {
    const body = { stack_name: this.name, template: hot(resources), ...more };
    this.path = `/stacks/${this.name}/${(await this.call('POST', '/stacks', body)).stack.id}`;
    return await this.status();
  }

  async update(resources: Json, more: Json = {}): Promise<string> {
    await this.request('PUT', '', { template: hot(resources), disable_rollback: true, ...more });
    return await this.status();
  }

  rollBack(resources: Json, more: Json = {}): Promise<string> {
    return this.update(failing(resources), { disable_rollback: false, ...more });
  }

  async act(action: string): Promise<string> {
    await this.request('POST', '/actions', { [action]: null });
    return await this.status();
  }

  async remove(): Promise<string> {
    await this.request('DELETE', '');
    return await this.status();
  }

  request(method: Parameters<CallStacks>[0], below: string, body?: Json): Promise<Parsed> {
    return this.call(method, this.path + below, body);
  }

  async plan(resources: Json, more: Json = {}): Promise<Parsed[]> {
    const answer = await this.request('PUT', '/preview', { template: hot(resources), ...more });
    return Object.values(answer.resource_changes).flat();
  }

  /** Physical ids by name. Names in nested stacks are prefixed with their parent resource. */
  async ids(): Promise<Parsed> {
    const { resources } = await this.request('GET', '/resources?nested_depth=5');
    const nameOf = ({ parent_resource: parent, resource_name: name }: Parsed) =>
      parent === undefined ? name : `${parent}/${name}`;
    return Object.fromEntries(
      resources.map((one: Parsed) => [nameOf(one), one.physical_resource_id]),
    );
  }

  /** Waits for the change to end, and returns the status, with the reason after a failure. */
  async status(): Promise<string> {
    await this.ended?.(basename(this.path));
    const { stack_status: status, stack_status_reason: reason } = await until(
      async () => (await this.request('GET', '?resolve_outputs=false')).stack,
      (stack) => /(COMPLETE|FAILED)$/.test(stack.stack_status),
    );
    return status.endsWith('FAILED') ? `${status}: ${reason}` : status;
  }
}
