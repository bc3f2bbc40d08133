/** The frame around every page: where one can go, who is logged in, and whether what is shown is up to date. */
import { type ComponentChildren, Fragment } from 'preact';
import { useEffect } from 'preact/hooks';
import { isLocked } from '../api/http.ts';
import { changeProject, isOperator, isStorageOnly, logOut, who } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { Dialog } from '../components/dialog.tsx';
import { Languages } from '../components/languages.tsx';
import { lazy } from '../components/lazy.tsx';
import { finishAll, report, Toasts } from '../components/toasts.tsx';
import { w } from '../i18n/index.ts';
import { isLive } from '../live/socket.ts';
import { place } from '../routes.ts';
import { Home } from './home/home.tsx';
import { LogIn } from './log-in.tsx';
import { Search } from './search.tsx';
import { Shortcuts } from './shortcuts.tsx';

export function App() {
  if (who.value === undefined) return <Toasts />;
  if (who.value === null)
    return (
      <>
        <main class="entrance">
          <h1>{w.product}</h1>
          <LogIn />
          <Languages />
        </main>
        <Toasts />
      </>
    );
  return (
    <>
      <Frame />
      {isLocked.value && (
        <Dialog title={w.log.title} kind="middle">
          <p>{w.log.again}</p>
          <LogIn />
        </Dialog>
      )}
      <Toasts />
    </>
  );
}

function Frame() {
  const { project = null } = who.value ?? {};
  const { name } = shown();
  useEffect(() => {
    // On a narrow screen the navigation is longer than the page is wide.
    const here = document.querySelector('nav [aria-current]');
    here?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
  }, [name]);
  return (
    <div class="frame">
      <header class="bar">
        <a href="/" class="brand">
          {w.product}
        </a>
        <Search
          pages={allPages().map(({ name, label }) => ({
            id: name,
            name: label,
            kind: w.palette.kinds.page,
            href: `/${name}`,
          }))}
        />
        <span
          class={isLive.value ? 'live on' : 'live'}
          role="img"
          aria-label={isLive.value ? w.live.on : w.live.off}
          title={isLive.value ? w.live.on : w.live.off}
        >
          {isLive.value ? '●' : '○'}
        </span>
        <Projects />
        <Button do={() => finishAll().then(logOut)}>{w.log.out}</Button>
      </header>
      <nav aria-label={w.nav.main}>
        {present(pages).map(link)}
        {isOperator() && <p>{w.nav.operators}</p>}
        {isOperator() && present(operatorPages).map(link)}
        <Languages />
        <Shortcuts />
      </nav>
      <main>{project === null ? <p class="empty">{w.log.noProject}</p> : <Page />}</main>
    </div>
  );
}

const link = ({ name, label }: PageKind) => (
  <a key={name} href={`/${name}`} aria-current={name === shown().name ? 'page' : undefined}>
    {label}
  </a>
);

const ServerList = lazy(async () => (await import('./servers/servers.tsx')).ServerList);
const ServerPage = lazy(async () => (await import('./servers/server.tsx')).ServerPage);
const Volumes = lazy(async () => (await import('./volumes/volumes.tsx')).Volumes);
const Networks = lazy(async () => (await import('./networks/networks.tsx')).Networks);
const Containers = lazy(async () => (await import('./buckets/buckets.tsx')).Containers);
const Files = lazy(async () => (await import('./buckets/objects.tsx')).Files);
const Images = lazy(async () => (await import('./images/images.tsx')).Images);
const Access = lazy(async () => (await import('./access/access.tsx')).Access);
const Secrets = lazy(async () => (await import('./secrets/secrets.tsx')).Secrets);
const Stacks = lazy(async () => (await import('./stacks/pages.ts')).Stacks);
const StackPage = lazy(async () => (await import('./stacks/pages.ts')).StackPage);
const Alarms = lazy(async () => (await import('./alarms/alarms.tsx')).Alarms);
const Usage = lazy(async () => (await import('./usage/usage.tsx')).Usage);
const Costs = lazy(async () => (await import('./costs/costs.tsx')).Costs);
const Activity = lazy(async () => (await import('./activity/activity.tsx')).Activity);

const forOperators = () => import('./admin/pages.ts');
const Health = lazy(async () => (await forOperators()).HealthPage);
const Hosts = lazy(async () => (await forOperators()).Hosts);
const People = lazy(async () => (await forOperators()).People);
const Flavors = lazy(async () => (await forOperators()).Flavors);
const Audit = lazy(async () => (await forOperators()).Audit);

interface PageKind {
  readonly name: string;
  readonly label: string;
  readonly show: (rest: readonly string[]) => ComponentChildren;
}

/** In the order of the navigation; the first is where one begins. */
const pages: readonly [PageKind, ...PageKind[]] = [
  { name: '', label: w.nav.home, show: () => <Home /> },
  {
    name: 'servers',
    label: w.nav.servers,
    show: ([id]) => (id === undefined ? <ServerList /> : <ServerPage key={id} id={id} />),
  },
  { name: 'volumes', label: w.nav.volumes, show: () => <Volumes /> },
  { name: 'networks', label: w.nav.networks, show: () => <Networks /> },
  {
    name: 'buckets',
    label: w.nav.buckets,
    show: ([container, ...folders]) =>
      container === undefined ? <Containers /> : <Files container={container} folders={folders} />,
  },
  { name: 'images', label: w.nav.images, show: () => <Images /> },
  {
    name: 'stacks',
    label: w.nav.stacks,
    show: ([name, id]) =>
      name === undefined || id === undefined ? (
        <Stacks />
      ) : (
        <StackPage key={id} {...{ name, id }} />
      ),
  },
  { name: 'access', label: w.nav.access, show: () => <Access /> },
  { name: 'secrets', label: w.nav.secrets, show: ([id]) => <Secrets id={id} /> },
  { name: 'activity', label: w.nav.activity, show: () => <Activity /> },
  { name: 'alarms', label: w.nav.alarms, show: () => <Alarms /> },
  { name: 'usage', label: w.nav.usage, show: () => <Usage /> },
  { name: 'costs', label: w.nav.costs, show: () => <Costs /> },
];

const operatorPages: readonly PageKind[] = [
  { name: 'health', label: w.nav.health, show: () => <Health /> },
  { name: 'hosts', label: w.nav.hosts, show: () => <Hosts /> },
  { name: 'projects', label: w.nav.projects, show: () => <People /> },
  { name: 'flavors', label: w.nav.flavors, show: () => <Flavors /> },
  { name: 'audit', label: w.nav.audit, show: () => <Audit /> },
];

const ofStorage = [
  '',
  'volumes',
  'buckets',
  'access',
  'secrets',
  'activity',
  'health',
  'projects',
  'audit',
];

const present = (all: readonly PageKind[]): readonly PageKind[] =>
  isStorageOnly() ? all.filter(({ name }) => ofStorage.includes(name)) : all;

const allPages = () => present(isOperator() ? [...pages, ...operatorPages] : pages);

const shown = (): PageKind =>
  allPages().find(({ name }) => name === place.value.path[0]) ?? pages[0];

function Page() {
  const { name, show } = shown();
  return <Fragment key={name}>{show(place.value.path.slice(1))}</Fragment>;
}

function Projects() {
  const { project, projects = [] } = who.value ?? {};
  return (
    <select
      aria-label={w.project}
      value={project?.id}
      onChange={(event) => {
        const { value } = event.currentTarget;
        finishAll()
          .then(() => changeProject(value))
          .catch(report);
      }}
    >
      {projects.map(({ id, name }) => (
        <option key={id} value={id}>
          {name}
        </option>
      ))}
    </select>
  );
}
