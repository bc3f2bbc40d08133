/** The ordered rules of a firewall group, for each direction. */
import {
  addRule,
  type Direction,
  directions,
  type End,
  type Firewall,
  type FirewallRule,
  firewallRules,
  firewalls,
  policies,
  removeRule,
} from '../../api/functions/security.ts';
import { Button } from '../../components/button.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Field, optionsOf, Select, useFields } from '../../components/fields.tsx';
import { confirmedDelete, FormDialog } from '../../components/form.tsx';
import { Page, Section } from '../../components/layout.tsx';
import { displayName } from '../../components/name.tsx';
import { Table } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { Health } from './health.tsx';
import { namesOf } from './ports.tsx';

interface PolicyProps {
  readonly firewall: Firewall;
  readonly direction: Direction;
}

const protocols = { tcp: 'TCP', udp: 'UDP', icmp: 'ICMP', '': p.security.any };

export const FirewallRules = ({ firewall }: { readonly firewall: Firewall }) => (
  <Page
    title={displayName(firewall)}
    parents={[[w.nav.firewalls, '/firewalls']]}
    status={<Health of={firewall} />}
  >
    {directions.map((direction) => (
      <Policy key={direction} firewall={firewall} direction={direction} />
    ))}
  </Page>
);

function Policy({ firewall, direction }: PolicyProps) {
  const policyId = firewall[`${direction}_firewall_policy_id`] ?? '';
  const [all, rules, groups] = [
    useCollection(policies),
    useCollection(firewallRules),
    useCollection(firewalls),
  ];
  const ids = all?.find(({ id }) => id === policyId)?.firewall_rules ?? [];
  const position = (rule: FirewallRule): string => `${ids.indexOf(rule.id) + 1}`;
  const endColumn = (end: End) => ({
    title: p.security[end],
    cell: (rule: FirewallRule) => {
      const [group, port] = [rule[`${end}_firewall_group_id`], rule[`${end}_port`]];
      const address = group
        ? namesOf(groups, [group])
        : (rule[`${end}_ip_address`] ?? p.security.any);
      return <bdi>{port ? `${address}, ${p.security.port(port.replace(':', '-'))}` : address}</bdi>;
    },
  });
  const add = () => showDialog(<NewRule firewall={firewall} direction={direction} ids={ids} />);
  return (
    <Section
      title={p.networks.directions[direction] ?? direction}
      hint={p.security.order}
      actions={<Button do={add}>{p.security.addRule}</Button>}
    >
      <Table<FirewallRule>
        rows={all && rules && ids.flatMap((id) => rules.find((rule) => rule.id === id) ?? [])}
        source={firewallRules}
        empty={['shield', p.networks.noRules]}
        actions={(rule) => [
          confirmedDelete(rule.name || `#${position(rule)}`, p.security.deleteRule, () =>
            removeRule(policyId, rule.id),
          ),
        ]}
        columns={[
          { title: p.security.position, cell: position },
          {
            title: p.security.action,
            cell: (rule) => (rule.enabled ? p.security.actions[rule.action] : w.disabled),
          },
          {
            title: p.networks.protocol,
            cell: (rule) => `IPv${rule.ip_version} ${rule.protocol?.toUpperCase() ?? ''}`,
          },
          endColumn('source'),
          endColumn('destination'),
        ]}
      />
    </Section>
  );
}

function NewRule({ firewall, direction, ids }: PolicyProps & { readonly ids: readonly string[] }) {
  const [{ source, destination, port, ...values }, bind] = useFields({
    action: 'allow',
    protocol: 'tcp',
    insert_after: '',
    source: '',
    destination: '',
    port: '',
  });
  const hasPorts = ['tcp', 'udp'].includes(values.protocol);
  const rule = {
    ...values,
    ip_version: `${source}${destination}`.includes(':') ? 6 : 4,
    source_ip_address: source.trim(),
    destination_ip_address: destination.trim(),
    destination_port: hasPorts ? port.trim().replace('-', ':') : null,
  };
  return (
    <FormDialog
      title={p.security.addRule}
      errors={{
        port: ['destination_port'],
        source: ['source_ip_address'],
        destination: ['destination_ip_address'],
      }}
      submit={() => addRule(firewall, direction, rule)}
    >
      <Select
        label={p.security.action}
        hint={p.hints.action}
        options={optionsOf(p.security.actions)}
        {...bind('action')}
      />
      <Select
        label={p.networks.protocol}
        hint={p.hints.ruleProtocol}
        options={optionsOf(protocols)}
        {...bind('protocol')}
      />
      <Field label={p.security.source} hint={p.networks.cidrHint} {...bind('source')} />
      <Field label={p.security.destination} hint={p.hints.destination} {...bind('destination')} />
      {hasPorts && (
        <Field label={p.networks.portRange} hint={p.networks.portsHint} {...bind('port')} />
      )}
      <Select
        label={p.security.position}
        hint={p.hints.position}
        options={['', ...ids].map((id, at) => ({ id, name: `${at + 1}` }))}
        {...bind('insert_after')}
      />
    </FormDialog>
  );
}
