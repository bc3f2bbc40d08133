/**
 * A policy in the file: YAML, or JSON as text. `${project:NAME}` stands for a project's ID, which
 * differs between clouds. All scalars are texts, which policies accept for numbers and flags too.
 */
import { badInput } from '#common/input/bad-input';
import { accountNumber } from '#proxy/s3/access/account-number';
import { type Form, once } from './forms.ts';
import { Mistake } from './yaml-document.ts';
import { parseTree, type YamlNode } from './yaml-tree.ts';

export type Policy = string | readonly Policy[] | { readonly [key: string]: Policy };

/** Far beyond what the cloud stores, however it is indented. */
const sizeMax = 500_000;

export const policy: Form<Policy> = {
  schema: { type: ['object', 'string'] },
  read: once((node) => {
    if (node.size > sizeMax) throw badInput('the policy is too large. The cloud stores 20 KiB');
    const document = node.kind === 'text' ? parseText(node.text) : node;
    if (document.kind !== 'map') throw badInput('expected a policy with Version and Statement');
    return plainOf(document);
  }),
  write: (value) => value,
};

function parseText(text: string): YamlNode {
  try {
    return parseTree(text, { allowsAliases: false });
  } catch (error) {
    if (!(error instanceof Mistake)) throw error;
    throw badInput(`in line ${error.line} of the policy, ${error.message}`);
  }
}

function plainOf(node: YamlNode): Policy {
  if (node.kind === 'text') return node.text;
  if (node.kind === 'list') return node.items.map(plainOf);
  if (node.kind === 'empty') throw badInput(`the policy has no value in line ${node.line}`);
  return Object.fromEntries([...node.entries].map(([key, { value }]) => [key, plainOf(value)]));
}

const reference = /\$\{project:([^}]{1,256})\}/g;

/** A `}` would end the reference. */
export const projectIn = (written: string): string => written.replaceAll('%7D', '}');

/** Returns a function that gives a policy, in JSON, the names of projects in place of their IDs. */
export function namingProjects(ids: ReadonlyMap<string, string>): (json: string) => Policy {
  const names = new Map(
    [...ids].flatMap(([name, id]) =>
      [id, accountNumber(id)].map((one) => [one, name.replaceAll('}', '%7D')] as const),
    ),
  );
  const named = (text: string) =>
    text.replace(/\b[\da-f]{32}\b|(?<=^|(?:iam|sts)::)\d{12}(?=$|:)/g, (id) =>
      names.has(id) ? `\${project:${names.get(id)}}` : id,
    );
  return (json) =>
    JSON.parse(json, (_, value: unknown) =>
      typeof value === 'object' ? value : named(String(value)),
    );
}

export const renderPolicy = (document: Policy, idOf: (project: string) => string): string =>
  JSON.stringify(document, (_, value: unknown) =>
    typeof value === 'string'
      ? value.replace(reference, (_all, name) => idOf(projectIn(name)))
      : value,
  );
