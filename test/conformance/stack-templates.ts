/**
 * Validates third-party templates, and reports what each one lacks.
 *
 *     node test/conformance/stack-templates.ts FOLDER...
 *
 * Files are read as the client reads them.
 */
import * as fs from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { messageOf } from '#common';
import { readTemplate } from '../../cloud/orchestration/template/template.ts';
import { isList, isMap } from '../../cloud/orchestration/template/value.ts';
import type { Value } from '../../cloud/orchestration/template/value-types.ts';
import { parseYaml } from '../../cloud/orchestration/template/yaml.ts';
import { OpenStackClient } from '../support/openstack-client.ts';
import { ProjectClient } from '../support/project-client.ts';

export interface TemplateInput {
  readonly template: Value;
  readonly files: Readonly<Record<string, string>>;
  readonly parameters: Readonly<Record<string, Value>>;
}

export interface ExistingResources {
  readonly [constraint: string]: string;
}

const isTemplate =
  /^\s*["']?(heat_template_version|HeatTemplateFormatVersion|AWSTemplateFormatVersion)/m;

export function templatesIn(folder: string): string[] {
  return fs
    .readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.(yaml|yml|template|json|hot)$/.test(name))
    .map((name) => join(folder, name))
    .filter((path) => fs.statSync(path).isFile() && isTemplate.test(fs.readFileSync(path, 'utf8')))
    .sort();
}

/** Reads a template and its files, and picks a value for each parameter without a default. */
export function readTemplateInput(path: string, ground: ExistingResources): TemplateInput {
  const files: Record<string, string> = {};
  const template = withFiles(parseYaml(fs.readFileSync(path, 'utf8')).value, path, files);
  const parameters: Record<string, Value> = {};
  for (const { name, type, constraints, default: preset } of readTemplate(
    template,
  ).parameters.values()) {
    const kind = constraints.find((one) => one.custom_constraint)?.custom_constraint ?? '';
    const known = ground[kind] ?? ground[valueFor(name)];
    const allowed = constraints.find((one) => one.allowed_values)?.allowed_values?.[0];
    if (known !== undefined && type === 'string' && preset !== '') parameters[name] = known;
    else if (preset === undefined) parameters[name] = allowed ?? samples[type];
  }
  return { template, files, parameters };
}

const samples = {
  string: 'abcdefgh',
  number: 1,
  boolean: false,
  json: {},
  comma_delimited_list: 'abcdefgh',
} as const;

/** In most templates only a parameter's name indicates its meaning. */
const valuesByName: readonly (readonly [RegExp, string])[] = [
  [/flavor|instance_?type/i, 'nova.flavor'],
  [/image/i, 'glance.image'],
  [/key_?(name|pair)|^key$|sshkey/i, 'nova.keypair'],
  [/(public|external|floating).*net|net.*(public|external)/i, 'neutron.network'],
  [/_domain$/, 'keystone.domain'],
  [/_project$/, 'keystone.project'],
  [/_role$/, 'keystone.role'],
  [/_url$/, 'url'],
  [/_cidr$/, 'net_cidr'],
  [/_gateway$/, 'gateway_ip'],
  [/_pool_start$/, 'pool_start'],
  [/_pool_end$/, 'pool_end'],
];
const valueFor = (name: string): string =>
  valuesByName.find(([pattern]) => pattern.test(name))?.[1] ?? '';

/** Collects `get_file` targets and nested templates recursively, by URL as the client does. */
function withFiles(value: Value, path: string, files: Record<string, string>): Value {
  if (isList(value)) return value.map((one) => withFiles(one, path, files));
  if (!isMap(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, one]) => {
      const isFile =
        name === 'get_file' || (name === 'type' && /\.(yaml|template)$/.test(String(one)));
      if (!isFile || typeof one !== 'string' || /^https?:/.test(one))
        return [name, withFiles(one, path, files)];
      const url = one.startsWith('file:') ? one : pathToFileURL(join(dirname(path), one)).href;
      const file = fileURLToPath(url);
      if (files[url] === undefined && fs.existsSync(file)) {
        const text = fs.readFileSync(file, 'utf8');
        files[url] = text;
        if (name === 'type')
          files[url] = JSON.stringify(withFiles(parseYaml(text).value, file, files));
      }
      return [name, url];
    }),
  );
}

/** Values that are valid in every cloud. */
export const defaultResources = {
  'nova.flavor': 'm1.tiny',
  'nova.keypair': 'mine',
  'neutron.network': 'public',
  'keystone.domain': 'default',
  'keystone.project': 'admin',
  'keystone.role': 'member',
  net_cidr: '10.77.0.0/24',
  gateway_ip: '10.77.0.1',
  pool_start: '10.77.0.10',
  pool_end: '10.77.0.99',
  url: 'http://127.0.0.1:9/',
} as const;

const ground = { ...defaultResources, 'glance.image': 'blank' };

/** Previews each template as a new stack, without creating it. */
export async function validateAll(
  client: ProjectClient,
  folders: readonly string[],
): Promise<void> {
  const stacks = await stacksOf(client);
  const counts = new Map<string, number>();
  for (const folder of folders)
    for (const path of templatesIn(folder)) {
      const outcome = await verdict(client, `${stacks}/preview`, path);
      const kind = outcome.replace(/^.*?: (?=The Resource Type)|\(line \d+\)$/g, '').trim();
      counts.set(kind, (counts.get(kind) ?? 0) + 1);
      console.log(`${relative(folder, path)}: ${outcome}`);
    }
  for (const [kind, count] of [...counts].sort(([, one], [, other]) => other - one))
    console.log(`${String(count).padStart(5)} ${kind}`);
}

export async function stacksOf(client: ProjectClient): Promise<string> {
  const { projects } = await client.call<{ projects: { id: string; name: string }[] }>(
    ...(['GET', '/v3/auth/projects'] as const),
  );
  const own = projects.find(({ name }) => name === 'admin') ?? projects[0];
  return `/orchestration/v1/${own?.id}/stacks`;
}

async function verdict(client: ProjectClient, preview: string, path: string): Promise<string> {
  try {
    await client.call('POST', preview, {
      stack_name: 'looked-over',
      ...readTemplateInput(path, ground),
    });
    return 'valid';
  } catch (error) {
    const [, outcome = messageOf(error)] =
      /"message": ?("(?:[^"\\]|\\.)*")/.exec(messageOf(error)) ?? [];
    return outcome.startsWith('"') ? String(JSON.parse(outcome)) : outcome;
  }
}

if (import.meta.main) {
  const { TestCloud } = await import('../support/cloud.ts');
  const cloud = await TestCloud.start('stack-templates');
  const openstack = new OpenStackClient(cloud, { version: '3.59' });
  try {
    await openstack.ok(`image create --disk-format raw --file ${import.meta.filename} blank`);
    await openstack.ok('keypair create --private-key /dev/null mine');
    await validateAll(new ProjectClient(cloud), process.argv.slice(2));
  } finally {
    openstack.close();
    await cloud.remove();
  }
}
