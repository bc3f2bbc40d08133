/** Jobs that read templates: a stack's definition, nested interfaces and an error's line. */

import type { Content } from '../core.ts';
import { type Interfaces, interfacesOf } from '../resource-runtime/types.ts';
import { definitionOf, type StackIdentity } from '../stack-model/content.ts';
import type { StackDefinition } from '../template/definition.ts';
import type { Edition } from '../template/edition.ts';
import { spendOn } from '../template/meter.ts';
import type { Path } from '../template/problem.ts';
import { lineIn } from '../template/template.ts';
import type { NestedStack } from '../types/type.ts';
import type { Job } from './job.ts';

export interface ParsedStack {
  readonly definition: StackDefinition;
  readonly interfaces: Interfaces;
}

export const parsedStackOf = (definition: StackDefinition, { files }: Content): ParsedStack => ({
  definition,
  interfaces: interfacesOf(
    files,
    [...definition.resources.values()].map(({ standsFor }) => standsFor),
  ),
});

export const defineJob: Job<
  { readonly region: string; readonly stack: StackIdentity; readonly content: Content },
  ParsedStack
> = {
  name: 'define',
  run: ({ region, stack, content }) =>
    parsedStackOf(definitionOf({ region }, stack, content), content),
};

export const interfacesJob: Job<
  { readonly files: Content['files']; readonly names: readonly string[] },
  Interfaces
> = { name: 'interfaces', run: ({ files, names }) => interfacesOf(files, names) };

export const lineJob: Job<
  { readonly source: string; readonly edition: Edition; readonly path: Path },
  number | undefined
> = { name: 'line', run: ({ source, edition, path }) => lineIn(source, edition, path) };

/** Fails if a nested stack is too large to store. A group's template repeats its member. */
export const sizeCheckJob: Job<NestedStack, void> = {
  name: 'weigh',
  run: ({ template, parameters }) => {
    spendOn([template, parameters]);
  },
};
