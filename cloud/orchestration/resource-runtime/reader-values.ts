/** A stack's values for a reader. Secrets are masked before any function can split them. */
import type { StackView } from '../stack-model/view.ts';
import { fullyMasked, mask } from '../template/mask.ts';
import type { ResourceType } from '../types/type.ts';
import { StackValues, type TypedResource } from './values.ts';

export class ReaderValues extends StackValues {
  private readonly isOpaque: boolean;

  constructor(view: StackView, token: () => Promise<string>, isOpaque: boolean) {
    super(withoutHidden(view, isOpaque), token);
    this.isOpaque = isOpaque;
  }

  protected override newLive(name: string): TypedResource {
    const { resource, type } = super.newLive(name);
    return { resource, type: withoutSecrets(type, this.isOpaque) };
  }

  override within(nested: StackView): StackValues {
    return new ReaderValues(nested, this.token, this.isOpaque);
  }
}

function withoutHidden(view: StackView, isOpaque: boolean): StackView {
  const { definition, stack } = view;
  const { template, inputs } = definition;
  const areCopies = isOpaque && stack.parent_id !== null;
  const parameters = [...inputs.parameters].map(([name, value]) => {
    const declared = template.parameters.get(name);
    const isSecret = declared !== undefined && (declared.hidden || areCopies);
    return [name, isSecret ? fullyMasked(value) : value] as const;
  });
  const facade = areCopies ? { ...inputs.facade, metadata: mask } : inputs.facade;
  const shown = { ...inputs, parameters: new Map(parameters), facade };
  return { ...view, definition: { ...definition, inputs: shown } };
}

function withoutSecrets(type: ResourceType, isOpaque: boolean): ResourceType {
  const secret =
    isOpaque && type.showsProperties === true ? { attribute: () => true } : type.secret;
  if (secret === undefined) return type;
  return {
    ...type,
    ...('reference' in secret && { reference: () => mask }),
    attribute: async (resource, name, path) => {
      const value = (await type.attribute?.(resource, name, path)) ?? null;
      return secret.attribute?.(name) === true ? fullyMasked(value) : value;
    },
  };
}
