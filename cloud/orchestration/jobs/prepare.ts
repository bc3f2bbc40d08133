/** The job that builds and validates a stack's content and definition from a request. */

import type { Content } from '../core.ts';
import { adoptedFrom, refuseUnadoptable } from '../stack-model/adopt.ts';
import { definitionOf, type StackIdentity } from '../stack-model/content.ts';
import type { StackRequest } from '../stack-model/request.ts';
import { parseJson } from '../template/json.ts';
import { spendOn } from '../template/meter.ts';
import { isMap } from '../template/value.ts';
import type { Value } from '../template/value-types.ts';
import { type ParsedStack, parsedStackOf } from './define.ts';
import { type Expansion, type ExpansionLimits, expand } from './expand.ts';
import type { Job } from './job.ts';
import { contentFrom, patchedContent, withStoredFiles } from './request-content.ts';
import { type NamedProperty, validateDefinition } from './validate-definition.ts';

/** `patch` keeps whatever the request omits. `plan` is a patch from local files. */
export type Intent =
  | { readonly kind: 'create' | 'adopt' | 'preview' }
  | { readonly kind: 'update' | 'patch' | 'plan'; readonly former: Content };

export interface Preparation {
  readonly intent: Intent;
  readonly body: StackRequest;
  readonly stack: StackIdentity;
  readonly bounds: ExpansionLimits;
}

export interface PreparedStack extends ParsedStack, Pick<Expansion, 'resources'> {
  readonly stack: StackIdentity;
  readonly content: Content;
  readonly named: readonly NamedProperty[];
}

export const prepareJob: Job<Preparation, PreparedStack> = {
  name: 'prepare',
  run: ({ intent, body, stack, bounds }) => {
    const content = contentFor(intent, body);
    const definition = definitionOf(bounds, stack, content);
    // A plan reports an invalid resource among its changes instead of failing.
    const known =
      intent.kind === 'plan' ? undefined : validateDefinition(definition, content, bounds);
    if (intent.kind === 'adopt') refuseUnadoptable(definition, content);
    const root = { stack, definition, content, known: known?.properties };
    const { resources } = expand(root, bounds, intent.kind === 'preview');
    return {
      ...parsedStackOf(definition, content),
      stack,
      content,
      resources,
      named: known?.named ?? [],
    };
  },
};

function contentFor(intent: Intent, body: StackRequest): Content {
  switch (intent.kind) {
    case 'adopt':
      return adoptedFrom(body);
    case 'update':
      return contentFrom(body, intent.former);
    case 'patch':
      return patchedContent(body, intent.former);
    case 'plan':
      return patchedContent(withStoredFiles(body, intent.former), intent.former);
    default:
      return contentFrom(body);
  }
}

/** Parses the maps of a request body again from its text, to preserve floats such as `2.0`. */
export const exactNumbersJob: Job<string, StackRequest> = {
  name: 'exact',
  run: (source) => {
    const { template, environment, parameters, adopt_stack_data } = parseJson<StackRequest>(source);
    const all = Object.entries({ template, environment, parameters, adopt_stack_data });
    return spendOn(Object.fromEntries(all.filter(([, value]) => isMap(value))) as Value) as object;
  },
};
