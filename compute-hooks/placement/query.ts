/** Parses Placement's query parameters, by microversion. */
import type { Request } from '../caller.ts';
import { refused } from '../failures.ts';
import { isUuid } from '../fields.ts';
import type { RequestGroup, SetFilter } from './candidates/request.ts';
import type { ProviderSnapshot } from './snapshot.ts';

const bad = (why: string) => refused(`Invalid query string parameters: ${why}`);
const shown = (text: string) => text.slice(0, 255);

/** `since` maps each parameter to the microversion that introduced it. */
export function refuseUnknown({ query, minor }: Request, since: Readonly<Record<string, number>>) {
  for (const name of query.keys())
    if (minor < (Object.hasOwn(since, name) ? (since[name] ?? 0) : Infinity))
      throw bad(`Additional properties are not allowed ('${shown(name)}' was unexpected)`);
}

export function resourcesIn(text: string, snapshot: ProviderSnapshot): Record<string, number> {
  const pairs = text.split(',').map((part) => {
    const [, name = '', amount = ''] = /^([^:]+):([^:]+)$/.exec(part.trim()) ?? [];
    if (name === '')
      throw refused(
        `Badly formed resources parameter. Expected resources query string parameter in form: ?resources=VCPU:2,MEMORY_MB:1024. Got: ${shown(part) || 'empty string'}.`,
      );
    if (!/^\d{1,15}$/.test(amount))
      throw refused(
        `Requested resource ${shown(name)} expected positive integer amount. Got: ${shown(amount)}.`,
      );
    if (Number(amount) < 1)
      throw refused(`Requested resource ${shown(name)} requires amount >= 1. Got: ${amount}.`);
    return [name, Number(amount)] as const;
  });
  const unknown = pairs.find(([name]) => !snapshot.classes.has(name));
  if (unknown !== undefined)
    throw refused(
      `Invalid resource class in resources parameter: No such resource class ${shown(unknown[0])}.`,
    );
  return Object.fromEntries(pairs);
}

/** `A,B`; `!C` from 1.22; `in:A,B` and repetition from 1.39. Before that, the last one counts. */
export function traitsIn(
  { query, minor }: Request,
  name: string,
  snapshot: ProviderSnapshot,
): SetFilter {
  const texts = query.getAll(name);
  return joined(
    (minor >= 39 ? texts : texts.slice(-1)).map((text) => traitsOf(text, minor, snapshot)),
  );
}

export function traitsOf(text: string, minor: number, snapshot: ProviderSnapshot): SetFilter {
  const isAny = text.startsWith('in:');
  const words = (isAny ? text.slice(3) : text).split(',').map((word) => word.trim());
  const none = words.filter((word) => word.startsWith('!')).map((word) => word.replace(/^!+/, ''));
  const required = words.filter((word) => !word.startsWith('!'));
  if (isAny && minor < 39)
    throw bad(`The format 'in:A,B' only supported since microversion 1.39. Got: ${shown(text)}`);
  if (isAny && none.length > 0)
    throw bad(`The format 'in:A,B' does not support forbidden traits. Got: ${shown(text)}`);
  if ([...none, ...required].includes('') || (none.length > 0 && minor < 22))
    throw bad(
      `Expected 'required' parameter value of the form: HW_CPU_X86_VMX,${minor < 22 ? '' : '!'}CUSTOM_MAGIC. Got: ${shown(text)}`,
    );
  const unknown = [...none, ...required].filter((trait) => !snapshot.traits.has(trait));
  if (unknown.length > 0) throw refused(`No such trait(s): ${shown(unknown.join(', '))}.`);
  return { all: isAny ? [required] : required.map((trait) => [trait]), none };
}

const joined = (marks: readonly SetFilter[]): SetFilter => ({
  all: marks.flatMap(({ all }) => all),
  none: marks.flatMap(({ none }) => none),
});

/** A UUID. From 1.24 it may repeat or be an `in:` list; from 1.32 it may start with `!`. */
export function aggregatesIn({ query, minor }: Request, name: string): SetFilter {
  const texts = query.getAll(name);
  if (texts.length > 1 && minor < 24)
    throw refused(`Multiple ${name} parameters are not supported`);
  return joined(
    texts.map((text) => {
      const [, not, many, ids = ''] = /^(!?)(in:)?(.*)$/s.exec(text) ?? [];
      const all = ids.split(',');
      if (all.length > 1 && many === undefined)
        throw refused(
          `Multiple values for 'member_of' must be prefixed with the 'in:' or '!in:' keyword using the valid microversion. Got: ${shown(text)}`,
        );
      const wrong = all.find((id) => !isUuid(id));
      if (wrong !== undefined)
        throw bad(`Expected 'member_of' parameter to contain valid UUID(s). Got: ${shown(wrong)}`);
      if (not !== '' && minor < 32)
        throw refused(
          `Forbidden ${name} parameters are not supported in the specified microversion`,
        );
      return not === '' ? { all: [all], none: [] } : { all: [], none: all };
    }),
  );
}

export function treeIn({ query }: Request, name: string): string | undefined {
  const id = query.get(name)?.trim();
  if (id !== undefined && !isUuid(id))
    throw bad(`Expected 'in_tree' parameter to be a format of uuid. Got: ${shown(id)}`);
  return id;
}

export function groupIn(request: Request, name: string, snapshot: ProviderSnapshot): RequestGroup {
  const resources = request.query.get(`resources${name}`);
  return {
    name,
    resources: resources === null ? {} : resourcesIn(resources, snapshot),
    traits: traitsIn(request, `required${name}`, snapshot),
    aggregates: aggregatesIn(request, `member_of${name}`),
    inTree: treeIn(request, `in_tree${name}`),
  };
}
