/** Builds a stack's template, files and environment from a request. */

import { isFailure, suggest } from '#common';
import type { Content } from '../core.ts';
import { checkTemplates, isSameDocument, isTemplateText } from '../stack-model/check-content.ts';
import { visitTemplates } from '../stack-model/nested-templates.ts';
import type { StackRequest } from '../stack-model/request.ts';
import { checkEnvironment } from '../template/checks/check-environment.ts';
import { misspelling } from '../template/checks/misspelling.ts';
import { type Edition, editionOf, newestEdition } from '../template/edition.ts';
import {
  type Environment,
  mergeEnvironments,
  noEnvironment,
  readEnvironmentFile,
} from '../template/environment.ts';
import { withPlainNumbers } from '../template/json.ts';
import { mergeFiles } from '../template/merge-environments.ts';
import { spend, spendOn } from '../template/meter.ts';
import type { ParameterType } from '../template/parameters.ts';
import { badRequest, inFile, problem } from '../template/problem.ts';
import { readTemplate } from '../template/template.ts';
import { isEqual } from '../template/value.ts';
import { ValueSet } from '../template/value-set.ts';
import type { Value, ValueMap } from '../template/value-types.ts';

type Files = Content['files'];

/** The content for a creation, or for a full update of the stack `former`. */
export function contentFrom(body: StackRequest, former?: Content): Content {
  const template = templateFrom(body);
  if (template === undefined) throw badRequest('No template specified');
  const sent = withEdition(template, body.files ?? {}, former);
  return checked({ ...sent, environment: environmentFrom(body, sent, former) }, sent.edition);
}

/** Keeps whatever the request omits. */
export function patchedContent(body: StackRequest, former: Content): Content {
  const files = { ...former.files, ...body.files };
  const sent = withEdition(templateFrom(body) ?? former.template, files, former);
  const environment = environmentFrom(body, sent, former);
  const declared = readTemplate(sent.template, sent.edition).parameters;
  const cleared = new Set(body.clear_parameters);
  const before = readTemplate(former.template, editionOf(former.environment)).parameters;
  // It is harmless to clear an undeclared parameter, or to set one that this update removes.
  const names = [...declared.keys()];
  const undeclared = [...cleared].filter((name) => !declared.has(name));
  spend(64 * undeclared.length * names.length);
  const unknown = [
    ...Object.keys(environment.parameters),
    ...undeclared.filter((name) => misspelling(name, names) !== ''),
  ].find((name) => !declared.has(name) && !before.has(name));
  if (unknown !== undefined)
    throw problem(
      `The Parameter (${unknown}) was not defined in template.${suggest(unknown, names)}`,
      'unknown-parameter',
      [],
    );
  const retained = Object.entries(former.environment.parameters).filter(
    ([name]) => declared.has(name) && !cleared.has(name),
  );
  const base = { ...former.environment, parameters: Object.fromEntries(retained) };
  const supplied = Object.entries(environment.parameters).filter(([name]) => declared.has(name));
  const merged = mergeEnvironments(base, {
    ...environment,
    parameters: Object.fromEntries(supplied),
  });
  return checked({ ...sent, environment: merged }, sent.edition);
}

function templateFrom({ template }: StackRequest): Value | undefined {
  return template === null ? undefined : (template as Value | undefined);
}

interface Sent {
  readonly template: Value;
  readonly files: Files;
  readonly edition: Edition;
}

/** A stack keeps its edition and its stored templates until one of the templates changes. */
function withEdition(template: Value, files: Files, former: Content | undefined): Sent {
  const newest = { template, files, edition: newestEdition } as const;
  const edition = former === undefined ? newestEdition : editionOf(former.environment);
  if (former === undefined || edition === newestEdition) return newest;
  const templates = Object.entries(files).filter(([, text]) => isTemplateText(text));
  const isSame =
    isSameDocument(template, former.template) &&
    templates.every(([name, text]) => isSameDocument(text, former.files[name]));
  if (!isSame) return newest;
  const storedFiles = templates.map(([name, text]) => [name, former.files[name] ?? text]);
  return {
    template: former.template,
    files: { ...files, ...Object.fromEntries(storedFiles) },
    edition,
  };
}

function checked({ template, files, environment: merged }: Content, edition: Edition): Content {
  const { edition: _, ...sections } = merged;
  if (edition === 1) return { template, files, environment: withPlainNumbers(sections) };
  const content = { template, files, environment: { ...sections, edition } };
  checkTemplates(content);
  return content;
}

/** Clients send environment files both merged and separately. The files win, then `parameters`. */
function environmentFrom(body: StackRequest, sent: Sent, former?: Content): Environment {
  const read = (source: Value | undefined, name?: string) => {
    try {
      const file = readEnvironmentFile(source, sent.edition);
      checkEnvironment(newIn(file.environment, former));
      return { ...file, name: name ?? '' };
    } catch (error) {
      throw name !== undefined && isFailure(error, 'invalid') ? inFile(error, name) : error;
    }
  };
  const names = body.environment_files ?? [];
  const byName = new Map(
    [...new Set(names)].map((name) => [name, read(fileOf(sent.files, name), name)]),
  );
  const files = names.flatMap((name) => byName.get(name) ?? []);
  const inline = read(body.environment as Value | undefined).environment;
  let types: ReadonlyMap<string, ParameterType> | undefined;
  const merged = mergeFiles(files, (name) => {
    const all = [...(former ? [former.environment] : []), ...files.map((one) => one.environment)];
    types ??= parameterTypes({ ...sent, environment: mergeEnvironments(inline, ...all) });
    return types.get(name);
  });
  const parameters = spendOn((body.parameters ?? {}) as ValueMap);
  return mergeEnvironments(inline, merged, { ...noEnvironment, parameters });
}

/** Omits entries that the stack already has, so that they cannot block an update. */
function newIn(environment: Environment, former: Content | undefined): Environment {
  const { event_sinks: sinks, resource_registry: registry } = former?.environment ?? noEnvironment;
  const known = new ValueSet(sinks);
  const isNew = ([name, value]: [string, Value]) => !isEqual(value, registry[name] ?? null);
  return {
    ...environment,
    event_sinks: environment.event_sinks.filter((one) => !known.has(one)),
    resource_registry: Object.fromEntries(
      Object.entries(environment.resource_registry).filter(isNew),
    ),
  };
}

/** The outermost declaration of each parameter wins. */
function parameterTypes(content: Content): ReadonlyMap<string, ParameterType> {
  const types = new Map<string, ParameterType>();
  visitTemplates(content, ({ parameters }) => {
    for (const { name, type } of parameters.values()) if (!types.has(name)) types.set(name, type);
  });
  return types;
}

function fileOf(files: Files, name: string): string {
  const text = Object.hasOwn(files, name) ? files[name] : undefined;
  if (text !== undefined) return text;
  throw badRequest(
    `The environment file "${name}" is not among the files. Add it to "files", or remove it from "environment_files"`,
  );
}

/** Restores the stored text of files that the client only turned to JSON, or left a BOM in. */
export function withStoredFiles(body: StackRequest, { files: stored }: Content): StackRequest {
  const files = Object.entries(body.files ?? {}).map(([name, text]) => {
    const own = Object.hasOwn(stored, name) ? stored[name] : undefined;
    const isDocument = isTemplateText(text) || body.environment_files?.includes(name);
    const isSame = own === `\ufeff${text}` || (isDocument && isSameDocument(text, own));
    return [name, isSame ? own : text];
  });
  return { ...body, files: Object.fromEntries(files) };
}
