/** The field for a template parameter: a select if its values are constrained. */

import { flavors, keyPairs } from '../../api/compute.ts';
import { images } from '../../api/images.ts';
import { networks } from '../../api/network.ts';
import type { Parameter } from '../../api/stack-input.ts';
import { subnets } from '../../api/topology.ts';
import { volumes } from '../../api/volumes/volumes.ts';
import { Field, plainOptions, Select } from '../../components/fields.tsx';
import { type Collection, type Named, useCollection } from '../../live/collection.ts';
import { textFor } from './values.tsx';

interface FieldProps {
  readonly label: string;
  readonly required: boolean;
  readonly hint: string;
  readonly value: string;
  readonly set: (value: string) => void;
}

const lists: Readonly<Record<string, Collection<Named>>> = {
  'nova.flavor': flavors,
  'nova.keypair': keyPairs,
  'glance.image': images,
  'neutron.network': networks,
  'neutron.subnet': subnets,
  'cinder.volume': volumes,
};

interface ParameterProps {
  readonly name: string;
  readonly of: Parameter;
  /** Undefined until the user edits the value. */
  readonly edited: string | undefined;
  readonly present: string | undefined;
  readonly set: (value: string) => void;
}

export function ParameterField({ name, of, edited, present, set }: ParameterProps) {
  const { Type, Label, Description, ConstraintDescription, NoEcho, AllowedValues } = of;
  const hint = [Description, ConstraintDescription].filter(Boolean).join(' ');
  const isSecret = NoEcho === 'true';
  const initial = present ?? (of.Default === undefined ? '' : textFor(of.Default));
  const usual = Type === 'Boolean' ? initial.toLowerCase() : initial;
  const props = {
    label: Label || name,
    value: edited ?? (isSecret ? '' : usual),
    set,
    hint: hint || Type,
    required: of.Default === undefined && of.Value === undefined && present === undefined,
  };
  const list = lists[of.CustomConstraint ?? ''];
  const allowed = Type === 'Boolean' ? ['true', 'false'] : AllowedValues?.map(textFor);
  if (allowed !== undefined) return <OneOf {...props} names={allowed} />;
  if (list !== undefined) return <Listed {...props} of={list} />;
  if (Type === 'Json') return <Field {...props} rows={4} />;
  const isNumber = Type === 'Number';
  return (
    <Field {...props} step="any" type={isSecret ? 'password' : isNumber ? 'number' : 'text'} />
  );
}

/** Includes the current value, even if it is not among the options. */
const OneOf = ({ names, ...field }: FieldProps & { readonly names: readonly string[] }) => (
  <Select {...field} options={plainOptions([...new Set([field.value, ...names])])} />
);

const Listed = ({ of, ...field }: FieldProps & { readonly of: Collection<Named> }) => (
  <OneOf {...field} names={(useCollection(of) ?? []).map(({ id, name }) => name || id)} />
);
