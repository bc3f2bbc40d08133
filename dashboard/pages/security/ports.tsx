/** Choosing ports by the router or server that they belong to. */
import { servers } from '../../api/compute.ts';
import { projectPorts } from '../../api/functions/security.ts';
import { routers } from '../../api/topology.ts';
import { Checkbox, type ListChange, useSwitches } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { displayName } from '../../components/name.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { type Named, useCollection } from '../../live/collection.ts';

export function usePorts(withRouters: boolean): readonly Named[] {
  const devices = [...(useCollection(routers) ?? []), ...(useCollection(servers) ?? [])];
  return (useCollection(projectPorts) ?? [])
    .filter(
      ({ device_owner: owner }) =>
        /^(compute:|$)/.test(owner) || (withRouters && owner.startsWith('network:router')),
    )
    .map((port) => {
      const device = devices.find(({ id }) => id === port.device_id) ?? port;
      return {
        id: port.id,
        name: `${displayName(device)} (${port.fixed_ips[0]?.ip_address ?? port.mac_address})`,
      };
    });
}

export const namesOf = (all: readonly Named[] | undefined, ids: readonly string[]): string =>
  ids.map((id) => all?.find((one) => one.id === id)?.name || id).join(', ');

interface PortsProps {
  readonly options: readonly Named[];
  readonly value: readonly string[];
}

export const PortChoice = ({
  options,
  bind,
}: Pick<PortsProps, 'options'> & { readonly bind: ReturnType<typeof useSwitches>[0] }) => (
  <fieldset>
    <legend>{p.security.appliesTo}</legend>
    {options.length === 0 && <p class="muted">{w.none}</p>}
    {options.map(({ id, name }) => (
      <Checkbox key={id} label={name} {...bind(id)} />
    ))}
  </fieldset>
);

export function EditPorts({
  options,
  value,
  save,
}: PortsProps & { readonly save: (change: ListChange) => Promise<unknown> }) {
  const [bind, change] = useSwitches(
    options.map(({ id }) => id),
    value,
  );
  return (
    <FormDialog title={p.security.editPorts} button={w.save} submit={() => save(change)}>
      <PortChoice options={options} bind={bind} />
    </FormDialog>
  );
}
