/**
 * Creates, updates and deletes third-party templates that need no other host, on a real cloud.
 *
 *     node test/conformance/stack-lifecycles.ts COUNT FOLDER...
 */

import * as fs from 'node:fs';
import { relative } from 'node:path';
import { messageOf } from '#common';
import { until } from '#common/testing/until';
import { at, isMap } from '../../cloud/orchestration/template/value.ts';
import type { Value } from '../../cloud/orchestration/template/value-types.ts';
import { TestCloud } from '../support/cloud.ts';
import { OpenStackClient } from '../support/openstack-client.ts';
import { ProjectClient } from '../support/project-client.ts';
import {
  defaultResources,
  readTemplateInput,
  stacksOf,
  type TemplateInput,
  templatesIn,
} from './stack-templates.ts';

type Json = Readonly<Record<string, unknown>>;

/** Matches templates that need the internet, or an image with its own agents. */
const outside =
  /https?:|8\.8\.|\b(wget|curl|yum|dnf|apt|apt-get|pip|git clone|docker)\b|WaitCondition|Deployment/;

const ground = { ...defaultResources, 'glance.image': 'pileus-guest' };

/** Emulated guests are slow, but KVM is unreliable on some machines. */
export const guestSettings = JSON.stringify({
  image: { guest: true },
  compute: { accelerator: process.env.PILEUS_ACCELERATOR ?? 'auto' },
});

async function createSome(folders: readonly string[], count: number): Promise<void> {
  const cloud = await TestCloud.start('stack-lives', guestSettings);
  try {
    await runLifecycles(cloud, folders, count);
  } finally {
    await cloud.remove();
  }
}

export async function runLifecycles(
  cloud: TestCloud,
  folders: readonly string[],
  count: number,
): Promise<void> {
  const openstack = new OpenStackClient(cloud, { version: '3.59' });
  const client = new ProjectClient(cloud);
  try {
    await openstack.until('image show pileus-guest', { status: 'active' });
    await openstack.ok('keypair create --private-key /dev/null mine');
    const stacks = await stacksOf(client);
    let lived = 0;
    for (const folder of folders)
      for (const path of templatesIn(folder)) {
        if (lived >= count) break;
        const template = suitable(path);
        if (template === undefined) continue;
        const outcome = await live(client, stacks, template);
        if (outcome === undefined) continue;
        console.log(`${relative(folder, path)}: ${outcome}`);
        if (outcome === 'created, updated, deleted') lived++;
      }
    console.log(`${lived} lived`);
  } finally {
    openstack.close();
  }
}

function suitable(path: string): TemplateInput | undefined {
  try {
    const template = readTemplateInput(path, ground);
    const text = [fs.readFileSync(path, 'utf8'), ...Object.values(template.files)].join('\n');
    return outside.test(text) ? undefined : template;
  } catch {
    // The validation mode reports unreadable templates.
    return undefined;
  }
}

function withMore(template: Value): Value {
  if (!isMap(template)) return template;
  const [section, type] = 'Resources' in template ? ['Resources', 'Type'] : ['resources', 'type'];
  const resources = at(template, section);
  const more = { [type]: 'OS::Neutron::Net' };
  return { ...template, [section]: { ...(isMap(resources) ? resources : {}), 'one-more': more } };
}

/** Undefined for a template that needs an unsupported feature. */
async function live(
  client: ProjectClient,
  stacks: string,
  template: TemplateInput,
): Promise<string | undefined> {
  const body = { stack_name: 'life', ...template };
  if ((await client.attempt('POST', `${stacks}/preview`, body)) === undefined) return undefined;
  const { stack } = await client.call<{ stack: Json }>('POST', stacks, body);
  const path = `${stacks}/life/${stack.id}`;
  const rests = async () => {
    const { stack: now } = await until(
      () => client.call<{ stack: Json }>('GET', `${path}?resolve_outputs=false`),
      (one) => !String(one.stack.stack_status).endsWith('IN_PROGRESS'),
      { timeoutMs: 900_000 },
    );
    return now;
  };
  const steps: readonly (readonly [string, () => Promise<unknown>])[] = [
    ['created', async () => undefined],
    [
      'updated',
      () => client.call('PUT', path, { ...template, template: withMore(template.template) }),
    ],
    ['deleted', () => client.call('DELETE', path)],
  ];
  const done: string[] = [];
  try {
    for (const [name, change] of steps) {
      await change();
      const { stack_status: status, stack_status_reason: why } = await rests();
      if (String(status).endsWith('FAILED')) done.push(`not ${name}: ${why}`);
      else done.push(name);
    }
    return done.join(', ');
  } catch (error) {
    return `${done.join(', ')}, then ${messageOf(error)}`;
  }
}

if (import.meta.main) await createSome(process.argv.slice(3), Number(process.argv[2]));
