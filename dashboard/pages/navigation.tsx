/** Every page: its address, its place in the sidebar, and the module that is loaded for it. */

import type { ComponentChildren } from 'preact';
import { type Ability, isOperator, isStorageOnly, may } from '../api/session.ts';
import type { IconName } from '../components/icon.tsx';
import { lazy } from '../components/lazy.tsx';
import { w } from '../i18n/index.ts';
import { currentLocation } from '../routes.ts';
import type { QuickForm } from './home/home.tsx';
import { Home } from './home/home.tsx';

const Buckets = lazy(async () => (await import('./buckets/buckets.tsx')).Buckets);
const BucketPage = lazy(async () => (await import('./buckets/bucket.tsx')).BucketPage);
const Volumes = lazy(async () => (await import('./volumes/volumes.tsx')).Volumes);
const VolumePage = lazy(async () => (await import('./volumes/volume.tsx')).VolumePage);
const ServerList = lazy(async () => (await import('./servers/servers.tsx')).ServerList);
const ServerPage = lazy(async () => (await import('./servers/server.tsx')).ServerPage);
const Images = lazy(async () => (await import('./images/images.tsx')).Images);
const Stacks = lazy(async () => (await import('./stacks/pages.ts')).Stacks);
const StackPage = lazy(async () => (await import('./stacks/pages.ts')).StackPage);
const Networks = lazy(async () => (await import('./networks/networks.tsx')).Networks);
const NetworkPage = lazy(async () => (await import('./networks/networks.tsx')).NetworkPage);
const securityGroups = () => import('./networks/security-groups.tsx');
const SecurityGroups = lazy(async () => (await securityGroups()).SecurityGroups);
const SecurityGroupPage = lazy(async () => (await securityGroups()).SecurityGroupPage);
const FloatingIps = lazy(async () => (await import('./networks/floating-ips.tsx')).FloatingIps);
const Access = lazy(async () => (await import('./access/access.tsx')).Access);
const Firewalls = lazy(async () => (await import('./security/firewalls.tsx')).Firewalls);
const Detection = lazy(async () => (await import('./security/detection.tsx')).Detection);
const Vpn = lazy(async () => (await import('./vpn/vpn.tsx')).Vpn);
const Account = lazy(async () => (await import('./access/account.tsx')).Account);
const Shares = lazy(async () => (await import('./volumes/shares.tsx')).Shares);
const Secrets = lazy(async () => (await import('./secrets/secrets.tsx')).Secrets);
const balancers = () => import('./balancers/balancers.tsx');
const Balancers = lazy(async () => (await balancers()).Balancers);
const BalancerPage = lazy(async () => (await balancers()).BalancerPage);
const Alarms = lazy(async () => (await import('./alarms/alarms.tsx')).Alarms);
const Usage = lazy(async () => (await import('./usage/usage.tsx')).Usage);
const Costs = lazy(async () => (await import('./costs/costs.tsx')).Costs);
const Activity = lazy(async () => (await import('./activity/activity.tsx')).Activity);
const cluster = () => import('./cluster/pages.ts');
const Overview = lazy(async () => (await cluster()).Overview);
const Largest = lazy(async () => (await cluster()).LargestPage);
const Machines = lazy(async () => (await import('./cluster/machines.tsx')).Machines);
const Load = lazy(async () => (await import('./cluster/load.tsx')).LoadPage);
const Log = lazy(async () => (await import('./cluster/log.tsx')).LogPage);
const Top = lazy(async () => (await import('./cluster/top.tsx')).TopPage);
export const Outage = lazy(async () => (await cluster()).Outage);
const admin = () => import('./admin/pages.ts');
const BareMetal = lazy(async () => (await admin()).BareMetal);
const Projects = lazy(async () => (await admin()).Projects);
const Users = lazy(async () => (await admin()).Users);
const Flavors = lazy(async () => (await admin()).Flavors);
const Audit = lazy(async () => (await admin()).Audit);

export interface Route {
  /** The first segment of the address. */
  readonly name: string;
  readonly label: string;
  readonly icon: IconName;
  readonly show: (rest: readonly string[]) => ComponentChildren;
  /** What the page's buttons and forms need, unless they say otherwise. */
  readonly needs?: Ability;
  /** The label of the form at `?new`. */
  readonly create?: string;
}

const home: Route = {
  name: '',
  label: w.nav.home,
  icon: 'home',
  show: ([part]) =>
    part === 'largest' && isOperator() ? (
      <Largest />
    ) : (
      <Home forms={quickForms()} Cluster={isOperator() ? Overview : undefined} />
    ),
};

const account: Route = {
  name: 'account',
  label: w.nav.account,
  icon: 'user',
  show: () => <Account />,
};

/** The groups of the sidebar, without the pages that this cloud or this user does not have. */
export function navigation(): readonly (readonly [title: string, routes: readonly Route[]])[] {
  const full = !isStorageOnly();
  const operator = isOperator();
  const groups: readonly (readonly [string, readonly (Route | false)[]])[] = [
    [
      '',
      [
        home,
        operator && {
          name: 'machines',
          label: w.nav.machines,
          icon: 'host',
          show: ([part]) => (part === 'load' ? <Load /> : part === 'log' ? <Log /> : <Machines />),
        },
        operator && { name: 'requests', label: w.nav.requests, icon: 'usage', show: () => <Top /> },
      ],
    ],
    [
      w.nav.storage,
      [
        {
          name: 'buckets',
          needs: 'buckets',
          label: w.nav.buckets,
          icon: 'bucket',
          create: w.forms.bucket,
          show: ([bucket, ...folders]) =>
            bucket ? <BucketPage key={bucket} bucket={bucket} folders={folders} /> : <Buckets />,
        },
        {
          name: 'volumes',
          needs: 'volumes',
          label: w.nav.volumes,
          icon: 'volume',
          create: w.forms.volume,
          show: ([id]) => (id ? <VolumePage key={id} id={id} /> : <Volumes />),
        },
        {
          name: 'shares',
          needs: 'volumes',
          label: w.nav.shares,
          icon: 'folder',
          create: w.forms.share,
          show: ([id]) => <Shares id={id} />,
        },
      ],
    ],
    [
      w.nav.compute,
      [
        full && {
          name: 'servers',
          needs: 'servers',
          label: w.nav.servers,
          icon: 'server',
          create: w.forms.server,
          show: ([id]) => (id ? <ServerPage key={id} id={id} /> : <ServerList />),
        },
        full && {
          name: 'images',
          needs: 'images',
          label: w.nav.images,
          icon: 'image',
          show: () => <Images />,
        },
        full && {
          name: 'stacks',
          needs: 'stacks',
          label: w.nav.stacks,
          icon: 'stack',
          create: w.forms.stack,
          show: ([name, id]) =>
            name && id ? <StackPage key={id} name={name} id={id} /> : <Stacks />,
        },
      ],
    ],
    [
      w.nav.network,
      [
        full && {
          name: 'networks',
          needs: 'networks',
          label: w.nav.networks,
          icon: 'network',
          create: w.forms.network,
          show: ([id]) => (id ? <NetworkPage key={id} id={id} /> : <Networks />),
        },
        full && {
          name: 'security-groups',
          needs: 'networks',
          label: w.nav.securityGroups,
          icon: 'shield',
          show: ([id]) => (id ? <SecurityGroupPage key={id} id={id} /> : <SecurityGroups />),
        },
        full && {
          name: 'floating-ips',
          needs: 'networks',
          label: w.nav.floatingIps,
          icon: 'public',
          show: () => <FloatingIps />,
        },
      ],
    ],
    [
      w.nav.networkServices,
      [
        full && {
          name: 'firewalls',
          needs: 'networks',
          label: w.nav.firewalls,
          icon: 'shield',
          show: ([id]) => <Firewalls id={id} />,
        },
        full && {
          name: 'detection',
          needs: 'networks',
          label: w.nav.detection,
          icon: 'search',
          show: () => <Detection />,
        },
        full && {
          name: 'load-balancers',
          needs: 'balancers',
          label: w.nav.balancers,
          icon: 'balancer',
          show: ([id]) => (id ? <BalancerPage key={id} id={id} /> : <Balancers />),
        },
        full && { name: 'vpn', needs: 'networks', label: 'VPN', icon: 'lock', show: () => <Vpn /> },
      ],
    ],
    [
      w.nav.identity,
      [
        {
          name: 'access',
          label: w.nav.access,
          icon: 'key',
          create: w.forms.accessKey,
          show: ([tab = '']) => <Access tab={tab} />,
        },
        may('secrets') && {
          name: 'secrets',
          label: w.nav.secrets,
          icon: 'lock',
          create: w.forms.secret,
          show: ([id]) => <Secrets id={id} />,
        },
        operator && {
          name: 'projects',
          label: w.nav.projects,
          icon: 'project',
          create: w.forms.project,
          show: () => <Projects />,
        },
        operator && {
          name: 'users',
          label: w.nav.users,
          icon: 'users',
          create: w.forms.user,
          show: () => <Users />,
        },
      ],
    ],
    [
      w.nav.monitoring,
      [
        {
          name: 'activity',
          needs: 'operations',
          label: w.nav.activity,
          icon: 'activity',
          show: () => <Activity />,
        },
        full && {
          name: 'alarms',
          needs: 'alarms',
          label: w.nav.alarms,
          icon: 'alarm',
          show: () => <Alarms />,
        },
        full && { name: 'usage', label: w.nav.usage, icon: 'usage', show: () => <Usage /> },
        full && {
          name: 'costs',
          needs: 'budgets',
          label: w.nav.costs,
          icon: 'costs',
          show: () => <Costs />,
        },
      ],
    ],
    [
      w.nav.operators,
      [
        operator &&
          full && {
            name: 'bare-metal',
            label: w.nav.bareMetal,
            icon: 'host',
            show: () => <BareMetal />,
          },
        operator &&
          full && {
            name: 'flavors',
            label: w.nav.flavors,
            icon: 'flavor',
            create: w.forms.flavor,
            show: () => <Flavors />,
          },
        operator && { name: 'audit', label: w.nav.audit, icon: 'audit', show: () => <Audit /> },
      ],
    ],
  ];
  return groups
    .map(([title, routes]) => [title, routes.filter((route) => route !== false)] as const)
    .filter(([, routes]) => routes.length > 0);
}

export const allRoutes = (): readonly Route[] => [
  ...navigation().flatMap(([, routes]) => routes),
  account,
];

/** An operator's sidebar would not fit a laptop's screen with these groups open. */
export const isFolded = (title: string): boolean =>
  isOperator() && !isStorageOnly() && [w.nav.networkServices, w.nav.operators].includes(title);

/** An unknown address and the former `/overview` show the home page, `/hosts` the machines. */
export function currentRoute(): Route {
  const [first] = currentLocation.value.path;
  return allRoutes().find(({ name }) => name === (first === 'hosts' ? 'machines' : first)) ?? home;
}

/** The creation forms that the home page and the search open directly. */
export const quickForms = (): readonly QuickForm[] => [
  ...allRoutes().flatMap(({ name, icon, create, needs }) =>
    create && may(needs ?? 'nothing') ? [{ label: create, icon, href: `/${name}?new` }] : [],
  ),
  ...(may('buckets')
    ? [{ label: w.forms.bucketKey, icon: 'key', href: '/access/iam?new' } as const]
    : []),
  { label: w.forms.credential, icon: 'key', href: '/access/applications?new' },
  ...(isOperator()
    ? ([
        { label: w.forms.machine, icon: 'host', href: '/machines?new' },
        { label: w.forms.device, icon: 'volume', href: '/machines?device' },
      ] as const)
    : []),
];
