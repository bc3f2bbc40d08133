/** Security groups and their rules. */

import { call } from '../../api/http.ts';
import {
  addGroupRule,
  createSecurityGroup,
  deleteSecurityGroup,
  networkApi,
  type Rule,
  type SecurityGroup,
  securityGroups,
} from '../../api/network.ts';
import { operands, optional } from '../../command-arguments.ts';
import { deleteAction } from '../../components/actions.tsx';
import { Commands } from '../../components/command.tsx';
import { showDialog } from '../../components/dialog.tsx';
import {
  Choice,
  Field,
  FieldError,
  optionsOf,
  Select,
  useFields,
} from '../../components/fields.tsx';
import { FormDialog, nameErrors } from '../../components/form.tsx';
import { isMissing, Page, PendingPage } from '../../components/layout.tsx';
import { nameColumn, numberColumn, Table, textColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { type Named, useCollection } from '../../live/collection.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { askToDeleteRules } from './affected-servers.tsx';

export const SecurityGroups = () => (
  <Page title={w.nav.securityGroups} create={{ label: p.networks.createGroup, form: <NewGroup /> }}>
    <Table<SecurityGroup>
      rows={useCollection(securityGroups)}
      source={securityGroups}
      hasFilter
      columns={[
        nameColumn('shield', ({ id }) => `/security-groups/${id}`),
        textColumn(p.stacks.description, (row) => row.description),
        numberColumn(p.networks.rules, (row) => row.security_group_rules.length),
      ]}
      actions={(row) => [
        {
          label: p.buckets.addRule,
          icon: 'add',
          isInline: true,
          run: () => showDialog(<NewGroupRule group={row} />),
        },
        { ...deleteAction(row, deleteSecurityGroup), disabled: row.name === 'default' },
      ]}
    />
  </Page>
);

function NewGroup() {
  const [group, bind] = useFields({ name: '', description: '' });
  const submit = () => createSecurityGroup(group);
  return (
    <FormDialog title={p.networks.createGroup} submit={submit} errors={{ name: nameErrors }}>
      <Field label={w.name} hint={p.hints.name} {...bind('name')} focus required />
      <Field label={p.stacks.description} hint={p.hints.description} {...bind('description')} />
      <Commands
        lines={[
          [
            'openstack',
            'security',
            'group',
            'create',
            ...optional('--description', group.description),
            ...operands(group.name || 'NAME'),
          ],
        ]}
        send={submit}
      />
    </FormDialog>
  );
}

/** For ICMP the two numbers are a type and a code. */
function portsOf({ protocol, port_range_min: min, port_range_max: max }: Rule): string {
  if (min === null) return '';
  if (/icmp|^(1|58)$/.test(protocol ?? ''))
    return `type=${min}${max === null ? '' : `:code=${max}`}`;
  return min === max ? String(min) : `${min}–${max}`;
}

export function ruleSummary(rule: Rule): string {
  const remote = rule.remote_address_group_id ?? rule.remote_ip_prefix;
  return [
    rule.protocol ?? p.server.all,
    portsOf(rule),
    remote && !remote.endsWith('/0') && p.server.from(remote),
  ]
    .filter(Boolean)
    .join(' ');
}

export function SecurityGroupPage({ id }: { readonly id: string }) {
  const [group, source] = useLoaded(
    id,
    async () =>
      (
        await call<{ security_group: SecurityGroup }>(
          `${networkApi}/security-groups/${encodeURIComponent(id)}`,
        )
      ).security_group,
  );
  const all = useCollection(securityGroups);
  const parent = [w.nav.securityGroups, '/security-groups'] as const;
  if (group === undefined || isMissing(source))
    return <PendingPage parent={parent} source={source} />;
  const remoteOf = (rule: Rule) =>
    all?.find((one) => one.id === rule.remote_group_id)?.name ??
    rule.remote_group_id ??
    rule.remote_address_group_id ??
    rule.remote_ip_prefix ??
    (rule.ethertype === 'IPv6' ? '::/0' : '0.0.0.0/0');
  return (
    <Page
      title={group.name}
      parents={[parent]}
      status={<span class="muted">{group.description}</span>}
      create={{ label: p.buckets.addRule, form: <NewGroupRule group={group} /> }}
    >
      <Table<Rule & Named>
        rows={group.security_group_rules.map((rule) => ({ ...rule, name: ruleSummary(rule) }))}
        source={source}
        empty={['shield', p.networks.noRules]}
        columns={[
          textColumn(p.networks.direction, (row) => p.networks.directions[row.direction] ?? ''),
          textColumn(w.type, (row) => row.ethertype),
          textColumn(p.networks.protocol, (row) => row.protocol ?? p.server.all),
          textColumn(p.networks.portRange, (row) => portsOf(row) || p.server.all),
          textColumn(p.networks.remote, remoteOf),
        ]}
        actions={(row) => [
          {
            label: w.delete,
            icon: 'delete',
            isInline: true,
            isDangerous: true,
            run: () => askToDeleteRules(w.deleteNamed(row.name), group, [row]),
          },
        ]}
      />
    </Page>
  );
}

export function NewGroupRule({ group }: { readonly group: SecurityGroup }) {
  const groups = useCollection(securityGroups) ?? [];
  const [{ direction, protocol, ports, remoteGroup, cidr }, bind] = useFields({
    direction: 'ingress',
    protocol: 'tcp',
    ports: '22',
    remoteGroup: '',
    cidr: '',
  });
  const hasPorts = protocol === 'tcp' || protocol === 'udp';
  const [, min, max = min] = (hasPorts && /^\s*(\d+)\s*(?:[-–:]\s*(\d+)\s*)?$/.exec(ports)) || [];
  const remoteIp = remoteGroup ? '' : cidr.trim();
  const ethertype = remoteIp.includes(':') ? 'IPv6' : 'IPv4';
  const submit = async () => {
    if (hasPorts && min === undefined) throw new FieldError('ports', p.networks.portsHint);
    if (!remoteGroup && !remoteIp) throw new FieldError('cidr', p.networks.cidrHint);
    await addGroupRule(group.id, {
      direction,
      ethertype,
      protocol: protocol || null,
      port_range_min: min ? Number(min) : null,
      port_range_max: max ? Number(max) : null,
      remote_ip_prefix: remoteIp || null,
      remote_group_id: remoteGroup || null,
    });
  };
  return (
    <FormDialog
      title={p.buckets.addRule}
      submit={submit}
      errors={{
        ...(!remoteGroup && { cidr: ['remote_ip_prefix'] }),
        ...(hasPorts && {
          ports: ['security-group-invalid-port-range', 'security-group-invalid-port-value'],
        }),
      }}
    >
      <Choice
        label={p.networks.direction}
        options={optionsOf(p.networks.directions)}
        {...bind('direction')}
      />
      <Select
        label={p.networks.protocol}
        hint={p.hints.ruleProtocol}
        options={optionsOf({ tcp: 'TCP', udp: 'UDP', icmp: 'ICMP', '': p.server.all })}
        {...bind('protocol')}
      />
      {hasPorts && (
        <Field
          label={p.networks.portRange}
          hint={p.networks.portsHint}
          {...bind('ports')}
          focus
          required
        />
      )}
      <Select
        label={p.networks.remote}
        hint={p.hints.remote}
        options={[
          { id: '', name: 'CIDR' },
          ...groups.map((one) => ({ ...one, detail: p.networks.securityGroup })),
        ]}
        {...bind('remoteGroup')}
      />
      {!remoteGroup && <Field label="CIDR" hint={p.networks.cidrHint} {...bind('cidr')} required />}
      <Commands
        lines={[
          [
            'openstack',
            'security',
            'group',
            'rule',
            'create',
            `--${direction}`,
            '--ethertype',
            ethertype,
            '--protocol',
            protocol || 'any',
            ...optional('--dst-port', min ? `${min}:${max}` : ''),
            ...optional('--remote-ip', remoteIp),
            ...optional('--remote-group', remoteGroup),
            ...operands(group.name),
          ],
        ]}
        send={submit}
      />
    </FormDialog>
  );
}
