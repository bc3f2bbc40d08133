/** Reads `policy.yaml`, whose sections override the policy rules of the services. */
import * as fs from 'node:fs';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';
import { readYamlFile } from '#common/documents/yaml-file';
import type { PolicyRules } from '#core/api';

const Policies = Type.Record(Type.String(), Type.Record(Type.String(), Type.String()));

/** The file is optional. Each service validates its own rules later. */
export function readPolicies(path: string): Readonly<Record<string, PolicyRules>> {
  if (!fs.existsSync(path)) return {};
  return readYamlFile(path, {
    code: 'bad-policy',
    read: (document) => policiesIn(document ?? {}, path),
  });
}

function policiesIn(document: unknown, path: string): Readonly<Record<string, PolicyRules>> {
  if (Value.Check(Policies, document)) return document;
  throw new Failure(
    'invalid',
    'bad-policy',
    `${path}: expected sections such as identity: with lines such as "identity:list_users": "role:reader"`,
  );
}
