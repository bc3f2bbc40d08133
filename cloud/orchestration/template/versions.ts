/** HOT versions and their intrinsic functions. */
import { Failure } from '#common';
import { findInMap, memberListToMap, selectOne } from './cloud-formation.ts';
import * as collections from './functions/collections.ts';
import * as lookup from './functions/lookup.ts';
import * as text from './functions/text.ts';
import type { Language, TemplateFunction } from './language.ts';
import { yaql } from './yaql/yaql.ts';

type Functions = Readonly<Record<string, TemplateFunction>>;

export interface LanguageVersion extends Language {
  readonly date: string;
  readonly names: readonly string[];
}

const first: Functions = {
  get_param: lookup.getParam,
  get_resource: lookup.getResource,
  get_attr: lookup.getAttr(false),
  get_file: lookup.getFile,
  list_join: text.join(false),
  str_replace: text.replace({ json: false }),
  resource_facade: lookup.resourceFacade,
};

/** Each version with the functions that it adds or changes. */
const steps: readonly (readonly [date: string, name: string, functions: Functions])[] = [
  ['2013-05-23', '', first],
  ['2014-10-16', '', {}],
  [
    '2015-04-30',
    '',
    { digest: text.digest, repeat: collections.repeat({ maps: false, pairs: false }) },
  ],
  [
    '2015-10-15',
    '',
    {
      get_attr: lookup.getAttr(true),
      list_join: text.join(true),
      str_replace: text.replace({ json: true }),
      str_split: text.split,
    },
  ],
  ['2016-04-08', '', { map_merge: collections.mapMerge }],
  [
    '2016-10-14',
    'newton',
    {
      repeat: collections.repeat({ maps: true, pairs: false }),
      map_replace: collections.mapReplace,
      if: lookup.conditional(false),
      yaql,
    },
  ],
  [
    '2017-02-24',
    'ocata',
    { filter: collections.filter, str_replace_strict: text.replace({ json: true, strict: true }) },
  ],
  [
    '2017-09-01',
    'pike',
    {
      repeat: collections.repeat({ maps: true, pairs: true }),
      make_url: text.makeUrl,
      list_concat: collections.concat(false),
      list_concat_unique: collections.concat(true),
      str_replace_vstrict: text.replace({ json: true, strict: true, filled: true }),
      contains: collections.contains,
    },
  ],
  ['2018-03-02', 'queens', {}],
  ['2018-08-31', 'rocky', {}],
  ['2021-04-16', 'wallaby', { if: lookup.conditional(true) }],
];

/** The CloudFormation functions that the first HOT version also had. */
const cfnOnly = ['Fn::GetAZs', 'Fn::Join', 'Fn::Split', 'Fn::Replace', 'Fn::Base64', 'Ref'];
const moreCfnOnly = ['Fn::MemberListToMap', 'Fn::ResourceFacade', 'Fn::Select'];

const conditionFunctions = (since: string): Functions => ({
  get_param: lookup.getParam,
  equals: collections.equals,
  not: collections.not,
  and: collections.booleanOperator('every'),
  or: collections.booleanOperator('some'),
  ...(since < '2017-09-01' ? {} : { yaql, contains: collections.contains }),
});

const refused = Object.fromEntries(
  [...cfnOnly, ...moreCfnOnly].map((name) => [name, lookup.removed]),
);

export const versions: readonly LanguageVersion[] = steps.map(([date, name], at) => {
  const functions = Object.assign({}, refused, ...steps.slice(0, at + 1).map(([, , own]) => own));
  return {
    date,
    names: name === '' ? [] : [name],
    functions: new Map(Object.entries(functions)),
    conditions: new Map(Object.entries(date < '2016-10-14' ? {} : conditionFunctions(date))),
  };
});

/** For translated CloudFormation templates: the newest version, plus their own functions. */
export const cfnVersion: LanguageVersion = (() => {
  const newest = versions.at(-1);
  if (newest === undefined)
    throw new Failure(
      'bug',
      'no-version',
      'The table of template versions is empty. Report this as a bug',
    );
  const own = Object.entries({
    'Fn::FindInMap': findInMap,
    'Fn::Select': selectOne,
    'Fn::MemberListToMap': memberListToMap,
  });
  return { ...newest, names: [], functions: new Map([...newest.functions, ...own]) };
})();

export const findVersion = (named: string): LanguageVersion | undefined =>
  versions.find(({ date, names }) => date === named || names.includes(named));

export const functionNames = (from: ReadonlyMap<string, TemplateFunction>): string[] =>
  [...from].filter(([, run]) => run !== lookup.removed).map(([name]) => name);

/** A name by which another thread finds the same version. */
export const languageNameOf = (version: LanguageVersion): string =>
  version === cfnVersion ? 'cfn' : version.date;

export const languageNamed = (name: string): LanguageVersion => findVersion(name) ?? cfnVersion;
