/** The forms that create a load balancer, a listener with its pool, and a member. */
import { servers } from '../../api/compute.ts';
import { type Balancer, changeBalancer, type Pool } from '../../api/functions/balancers.ts';
import { listNetworking, networks, type Port } from '../../api/network.ts';
import { subnets } from '../../api/topology.ts';
import { Checkbox, Field, plainOptions, Select, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { Price } from '../../components/price.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { Collection, useCollection } from '../../live/collection.ts';

const ports = new Collection<Port>(() => listNetworking('ports'));
const portField = { type: 'number', min: 1, max: 65_535, required: true } as const;
const errors = {
  path: ['url_path'],
  certificate: ['default_tls_container_ref'],
  port: ['protocol_port'],
};

/** The servers with an address of this network and IP version. */
function useCandidates(networkId: string | undefined, isIpv6: boolean) {
  const all = useCollection(servers);
  return (useCollection(ports) ?? []).flatMap((port) => {
    const server = all?.find(({ id }) => id === port.device_id);
    const address = port.fixed_ips.find(
      (one) => one.ip_address.includes(':') === isIpv6,
    )?.ip_address;
    return server && address && port.network_id === networkId
      ? [{ name: server.name, address }]
      : [];
  });
}

/** A fully populated listener, and its fields. */
function useListener(networkId: string | undefined, isIpv6: boolean) {
  const candidates = useCandidates(networkId, isIpv6);
  const [{ protocol }, bindProtocol] = useFields({ protocol: 'HTTP' });
  const [isHttp, isTls] = [protocol.includes('HTTP'), protocol === 'TERMINATED_HTTPS'];
  const [values, bind] = useFields({
    port: isTls ? '443' : '80',
    memberPort: '80',
    path: '/',
    certificate: '',
    isMonitored: true,
  });
  const [chosen, bindChosen] = useFields(
    Object.fromEntries(candidates.map(({ address }) => [address, false])),
  );
  const name = `${isTls ? 'https' : protocol.toLowerCase()}-${values.port}`;
  const check = isHttp
    ? { type: 'HTTP', url_path: values.path }
    : { type: protocol === 'UDP' ? 'UDP-CONNECT' : 'TCP' };
  const listener = {
    name,
    protocol,
    protocol_port: values.port,
    default_tls_container_ref: isTls ? values.certificate.trim() : null,
    default_pool: {
      name,
      protocol: isHttp ? 'HTTP' : protocol,
      lb_algorithm: 'ROUND_ROBIN',
      members: candidates
        .filter(({ address }) => chosen[address])
        .map((one) => ({ ...one, protocol_port: values.memberPort })),
      healthmonitor: values.isMonitored ? { ...check, delay: 3, timeout: 3, max_retries: 2 } : null,
    },
  };
  const fields = (
    <>
      <Select
        label={p.networks.protocol}
        hint={p.hints.listenerProtocol}
        options={plainOptions(['HTTP', 'TERMINATED_HTTPS', 'TCP', 'UDP'])}
        {...bindProtocol('protocol')}
      />
      <Field label={p.balancers.port} hint={p.hints.port} {...portField} {...bind('port')} />
      {isTls && (
        <Field
          label={p.balancers.certificate}
          hint={p.balancers.certificateHint}
          {...bind('certificate')}
          required
        />
      )}
      <fieldset>
        <legend>{p.balancers.members}</legend>
        {candidates.length === 0 && <p class="muted">{p.balancers.noServers}</p>}
        {candidates.map((one) => (
          <Checkbox
            key={one.address}
            label={`${one.name} (${one.address})`}
            {...bindChosen(one.address)}
          />
        ))}
      </fieldset>
      <Field
        label={p.balancers.memberPort}
        hint={p.balancers.memberPortHint}
        {...portField}
        {...bind('memberPort')}
      />
      <Checkbox label={p.balancers.monitor} {...bind('isMonitored')} />
      {isHttp && values.isMonitored && (
        <Field label={p.balancers.path} hint={p.hints.healthPath} {...bind('path')} required />
      )}
    </>
  );
  return { listener, fields, isHttp };
}

export function NewBalancer() {
  const inner = useCollection(networks)?.filter((one) => !one['router:external']);
  const options = (useCollection(subnets) ?? [])
    .filter((subnet) => inner?.some(({ id }) => id === subnet.network_id))
    .map((subnet) => ({ ...subnet, detail: subnet.cidr }));
  const [values, bind] = useFields({ name: '', vip_subnet_id: options[0]?.id ?? '' });
  const subnet = options.find(({ id }) => id === values.vip_subnet_id);
  const { listener, fields, isHttp } = useListener(
    subnet?.network_id,
    subnet?.cidr.includes(':') ?? false,
  );
  return (
    <FormDialog
      title={p.balancers.create}
      submit={() =>
        changeBalancer('POST', 'loadbalancers', {
          loadbalancer: { ...values, listeners: [listener] },
        })
      }
      disabled={subnet === undefined}
      errors={errors}
    >
      <Field label={w.name} hint={p.hints.name} {...bind('name')} focus required />
      <Select
        label={p.balancers.subnet}
        hint={p.hints.vipSubnet}
        options={options}
        {...bind('vip_subnet_id')}
      />
      {fields}
      <Price of={[{ kind: 'load-balancer', facts: { proxied: isHttp, listeners: 1 } }]} />
    </FormDialog>
  );
}

export function NewListener({ balancer }: { readonly balancer: Balancer }) {
  const { listener, fields } = useListener(
    balancer.vip_network_id,
    balancer.vip_address.includes(':'),
  );
  const submit = () =>
    changeBalancer('POST', 'listeners', {
      listener: { ...listener, loadbalancer_id: balancer.id },
    });
  return (
    <FormDialog title={p.balancers.addListener} submit={submit} errors={errors}>
      {fields}
    </FormDialog>
  );
}

export function NewMember({
  balancer,
  pool,
}: {
  readonly balancer: Balancer;
  readonly pool: Pool;
}) {
  const candidates = useCandidates(balancer.vip_network_id, balancer.vip_address.includes(':'));
  const [values, bind] = useFields({
    address:
      candidates.find((one) => !pool.members.some(({ address }) => address === one.address))
        ?.address ?? '',
    protocol_port: String(pool.members[0]?.protocol_port ?? 80),
    weight: '1',
  });
  const address = values.address.trim();
  const name = candidates.find((one) => one.address === address)?.name;
  const submit = () =>
    changeBalancer('POST', `pools/${pool.id}/members`, {
      member: { ...values, address, name: name ?? address },
    });
  return (
    <FormDialog title={p.balancers.addMember} submit={submit} errors={{ address: ['address'] }}>
      <Field
        label={p.servers.address}
        hint={name ?? p.hints.memberAddress}
        {...bind('address')}
        focus
        required
      />
      <Field
        label={p.balancers.memberPort}
        hint={p.balancers.memberPortHint}
        {...portField}
        {...bind('protocol_port')}
      />
      <Field
        label={p.balancers.weight}
        hint={p.hints.weight}
        type="number"
        min={0}
        max={256}
        {...bind('weight')}
        required
      />
    </FormDialog>
  );
}
