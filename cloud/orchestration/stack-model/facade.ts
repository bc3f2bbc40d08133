/** The values that `resource_facade` gives a nested template about its parent resource. */
import type { Content, StackCore } from '../core.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { StackValues } from '../resource-runtime/values.ts';
import type { StackRow } from '../tables.ts';
import { editionOf } from '../template/edition.ts';
import { textOf } from '../template/value.ts';
import { viewOf } from './view.ts';

/** Added only if the template uses it, so that a metadata change updates no other nested stack. */
export async function withFacade(
  { core, stack }: { readonly core: StackCore; readonly stack: StackRow },
  { name, state }: ResourceRecord,
  content: Content,
): Promise<Content> {
  const usesFacade = /resource_facade|Fn::ResourceFacade/.test(textOf(content.template));
  if (!usesFacade || editionOf(content.environment) === 1) return content;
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
