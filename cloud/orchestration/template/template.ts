/** Parses a template into its sections, before any parameter is supplied. */

import { cfnPath, fromCloudFormation, isCloudFormation } from './cloud-formation.ts';
import { type Edition, newestEdition } from './edition.ts';
import { perJob, spendOn } from './meter.ts';
import { type Parameter, readParameters } from './parameters.ts';
import { isLimit, type Path, problem, withErrorLine, withTypingHint } from './problem.ts';
import { at, isMap, textOf } from './value.ts';
import type { Value, ValueMap } from './value-types.ts';
import { cfnVersion, findVersion, type LanguageVersion, versions } from './versions.ts';
import { parseYaml } from './yaml.ts';

export interface Template {
  readonly data: ValueMap;
  readonly version: LanguageVersion;
  readonly description: string;
  readonly parameters: ReadonlyMap<string, Parameter>;
  readonly groups: readonly Value[];
  readonly conditions: ValueMap;
  readonly resources: ValueMap;
  readonly outputs: ValueMap;
  readonly edition: Edition;
  readonly source: Value;
  lineOf(path: Path): number | undefined;
  checkText(): void;
}

export const templateCharactersMax = 524_288;

const sections = [
  'heat_template_version',
  'description',
  'parameter_groups',
  'parameters',
  'resources',
  'outputs',
];

const templates = { 1: perJob<Value, Template>(), 2: perJob<Value, Template>() };

export const readTemplate = (source: Value, edition: Edition = newestEdition): Template =>
  templates[edition](source, () => read(source, edition));

function read(source: Value, edition: Edition): Template {
  if (typeof source === 'string' && source.length > templateCharactersMax)
    throw problem(
      `Request limit exceeded: Template size (${source.length} bytes) exceeds maximum allowed size (${templateCharactersMax} bytes).`,
      'request-limit',
      [],
    );
  const parsed = typeof source === 'string' ? parseYaml(source, { edition }) : undefined;
  const data = parsed === undefined ? spendOn(source) : parsed.value;
  const lineOf = (path: Path) => parsed?.lineOf(path);
  try {
    if (data === null)
      throw problem(
        'The template is empty. It needs at least a heat_template_version.',
        'template-format',
        [],
      );
    if (!isMap(data))
      throw problem('The template is not a JSON object or YAML mapping.', 'template-format', []);
    return {
      ...sectionsOf(data, lineOf, edition),
      source,
      checkText: () => parsed?.check(2),
    };
  } catch (error) {
    throw withTypingHint(withErrorLine(error, lineOf), source);
  }
}

export function lineIn(source: string, edition: Edition, path: Path): number | undefined {
  const { value, lineOf } = parseYaml(source, { edition });
  return lineOf(isMap(value) && isCloudFormation(value) ? cfnPath(path) : path);
}

/** Reads the names and types of parameters and outputs, with any edition that accepts them. */
export function readInterface(source: Value): Template {
  const failures: unknown[] = [];
  for (const edition of [newestEdition, 1] as const) {
    try {
      return readTemplate(source, edition);
    } catch (error) {
      if (isLimit(error)) throw error;
      failures.push(error);
    }
  }
  throw failures[0];
}

function sectionsOf(
  data: ValueMap,
  lineOf: Template['lineOf'],
  edition: Edition,
): Omit<Template, 'source' | 'checkText'> {
  if (isCloudFormation(data)) {
    const translated = { heat_template_version: cfnVersion.date, ...fromCloudFormation(data) };
    const own = sectionsOf(translated, (path) => lineOf(cfnPath(path)), edition);
    return { ...own, data, version: cfnVersion };
  }
  const version = versionOf(data);
  const known = version.date < '2016-10-14' ? sections : [...sections, 'conditions'];
  const odd = Object.keys(data).find((name) => !known.includes(name));
  if (odd !== undefined) throw problem(`The template section is invalid: ${odd}`, undefined, [odd]);
  const map = (name: string): ValueMap => {
    const section = at(data, name) ?? {};
    if (isMap(section)) return section;
    throw problem(`"${name}" must contain a map`, undefined, [name]);
  };
  const parameters = readParameters(at(data, 'parameters'), edition);
  return {
    data,
    version,
    parameters,
    lineOf,
    edition,
    description: textOf(at(data, 'description') || 'No description'),
    groups: groupsOf(at(data, 'parameter_groups'), parameters),
    conditions: map('conditions'),
    resources: map('resources'),
    outputs: map('outputs'),
  };
}

function versionOf(data: ValueMap): LanguageVersion {
  const named = at(data, 'heat_template_version');
  if (named === undefined)
    throw problem('Template format version not found.', 'template-format', []);
  const version = findVersion(textOf(named));
  if (version !== undefined) return version;
  const all = versions.flatMap(({ date, names }) => [date, ...names]).join(', ');
  throw problem(
    `The template version is invalid: "heat_template_version: ${textOf(named)}". "heat_template_version" should be one of: ${all}`,
    'template-version',
    [],
  );
}

function groupsOf(
  input: Value | undefined,
  parameters: ReadonlyMap<string, Parameter>,
): readonly Value[] {
  if (input === undefined || input === null) return [];
  const wrong = (why: string) =>
    problem(`Parameter Groups error: parameter_groups: ${why}`, undefined, ['parameter_groups']);
  if (!Array.isArray(input)) throw wrong('The parameter_groups should be a list.');
  const seen = new Set<string>();
  for (const group of input as Value[]) {
    const names = isMap(group) ? at(group, 'parameters') : undefined;
    if (!Array.isArray(names))
      throw wrong('The parameters must be provided for each parameter group.');
    for (const name of names.map(textOf)) {
      if (!parameters.has(name))
        throw wrong(`The grouped parameter ${name} does not reference a valid parameter.`);
      if (seen.has(name))
        throw wrong(`The ${name} parameter must be assigned to one parameter group only.`);
      seen.add(name);
    }
  }
  return input as Value[];
}
