/** What `resource_facade` tells a nested template about the resource that it implements. */
import type { StackCore } from '../core.ts';
import type { ResourceRecord } from '../stack-resources/state.ts';
import { StackValues } from '../stack-resources/values.ts';
import type { StackRow } from '../tables.ts';
import { editionOf } from '../template/edition.ts';
import { textOf } from '../template/value.ts';
import type { Content } from './content.ts';
import { viewOf } from './view.ts';

/** Only a template that asks gets it, so that other nested stacks are not updated when their parent's metadata change. */
export async function withFacade(
  { core, stack }: { readonly core: StackCore; readonly stack: StackRow },
  { name, state }: ResourceRecord,
  content: Content,
): Promise<Content> {
  const asks = /resource_facade|Fn::ResourceFacade/.test(textOf(content.template));
  if (!asks || editionOf(content.environment) === 1) return content;
  const view = await viewOf(core, stack);
  const { deletionPolicy = 'Delete', updatePolicy = {} } =
    view.definition.resources.get(name) ?? {};
  const path = ['resources', name, 'update_policy'];
  const facade = {
    metadata: state.metadata,
    deletion_policy: deletionPolicy,
    update_policy: await new StackValues(view).resolve(updatePolicy, path),
  };
  return { ...content, facade };
}
