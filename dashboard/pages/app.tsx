/** The frame around every page: the sidebar, the top bar, and what floats above the page. */

import { useSignal } from '@preact/signals';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { health } from '../api/cloud.ts';
import { regions } from '../api/cluster/regions.ts';
import { isLocked } from '../api/http.ts';
import { changeProject, currentSession, isOperator, logOut, outage } from '../api/session.ts';
import { ActionButtons, Menu } from '../components/actions.tsx';
import { Dialog, OpenDialogs } from '../components/dialog.tsx';
import { newCodes } from '../components/factor-enrolment.tsx';
import { LanguageSelect } from '../components/fields.tsx';
import { Icon } from '../components/icon.tsx';
import { LateFailures } from '../components/late-failures.tsx';
import { Empty } from '../components/layout.tsx';
import { Name } from '../components/name.tsx';
import { DefaultNeed } from '../components/offered.ts';
import { State } from '../components/state.tsx';
import { finishAll, report, Toasts, textOf } from '../components/toasts.tsx';
import { w } from '../i18n/index.ts';
import { useCollection } from '../live/collection.ts';
import { isLive } from '../live/socket.ts';
import { usePolled } from '../live/use-polled.ts';
import { currentLocation, go } from '../routes.ts';
import { TransferPanel } from '../transfers/panel.tsx';
import { LogIn } from './log-in.tsx';
import { ManualLink } from './manual-link.tsx';
import { currentRoute, isFolded, navigation, Outage, type Route } from './navigation.tsx';
import { Search } from './search.tsx';
import { showShortcuts, useShortcuts } from './shortcuts.tsx';

export function App() {
  if (currentSession.value === undefined)
    return outage.value === undefined ? <Toasts /> : <Outage cause={outage.value} />;
  if (currentSession.value === null || newCodes.value !== undefined)
    return (
      <>
        <main class="entrance">
          <h1 class="brand">{w.product}</h1>
          <div class="card">
            <LogIn />
          </div>
          <LanguageSelect />
          <ManualLink />
        </main>
        <Toasts />
      </>
    );
  return (
    <>
      <div class={isLocked.value ? 'session ended' : 'session'}>
        <Frame />
        <OpenDialogs />
        <TransferPanel />
      </div>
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
  const { name, show, needs = 'nothing' } = currentRoute();
  const { path } = currentLocation.value;
  const main = useRef<HTMLElement>(null);
  const isNavOpen = useSignal(false);
  const isFirstPage = useRef(true);
  useShortcuts();
  useLayoutEffect(() => {
    if (!isFirstPage.current) main.current?.focus({ preventScroll: true });
    isFirstPage.current = false;
    isNavOpen.value = false;
    document.querySelector('.nav-link[aria-current]')?.scrollIntoView({ block: 'nearest' });
    scrollTo(0, 0);
  }, [path.join('/')]);
  return (
    <div class="frame">
      <nav class={isNavOpen.value ? 'sidebar open' : 'sidebar'} aria-label={w.nav.main}>
        <button type="button" class="skip" onClick={() => main.current?.focus()}>
          {w.nav.skip}
        </button>
        <div>
          <a href="/" class="brand">
            {w.product}
          </a>
          {navigation().map(([title, routes]) => (
            <NavGroup key={title} title={title} routes={routes} />
          ))}
          <div class="about">
            <ManualLink />
            <small>
              <bdi>
                {w.product} {currentSession.value?.version}
              </bdi>
            </small>
          </div>
        </div>
      </nav>
      <header class="bar">
        <button
          type="button"
          class="quiet nav-toggle"
          aria-label={w.nav.main}
          aria-expanded={isNavOpen.value}
          onClick={() => (isNavOpen.value = !isNavOpen.value)}
        >
          <Icon name="menu" />
        </button>
        <Search />
        {!isLive.value && <State word={w.live.off} kind="off" />}
        {isOperator() && <HealthBadge />}
        <RegionSwitch />
        <ProjectSelect />
        <UserMenu />
      </header>
      <main ref={main} tabIndex={-1}>
        {currentSession.value?.project && <LateFailures />}
        {currentSession.value?.project === null && name !== 'account' ? (
          <Empty icon="project" text={w.log.noProject} />
        ) : (
          <DefaultNeed.Provider key={name} value={needs}>
            {show(path.slice(1))}
          </DefaultNeed.Provider>
        )}
      </main>
    </div>
  );
}

function NavGroup({
  title,
  routes,
}: {
  readonly title: string;
  readonly routes: readonly Route[];
}) {
  const current = currentRoute().name;
  const links = routes.map(({ name, icon, label }) => (
    <a
      key={name}
      class="nav-link"
      href={`/${name}`}
      aria-current={name === current ? 'page' : undefined}
    >
      <Icon name={icon} />
      {label}
    </a>
  ));
  return isFolded(title) ? (
    <details open={routes.some(({ name }) => name === current)}>
      <summary>{title}</summary>
      {links}
    </details>
  ) : (
    <>
      {title && <p>{title}</p>}
      {links}
    </>
  );
}

function HealthBadge() {
  const cloud = usePolled(health)?.[0];
  if (health.problem.value !== undefined)
    return (
      <a href="/">
        <State word={w.unknown} kind="off" icon="health" />
      </a>
    );
  if (cloud === undefined) return null;
  return (
    <a href="/">
      {cloud.degraded || (cloud.healthy && cloud.problems.length > 0) ? (
        <State word={cloud.degraded ? w.health.degraded : w.home.needs} icon="bad" />
      ) : (
        <State
          word={cloud.healthy ? w.health.healthy : w.health.unhealthy}
          kind={cloud.healthy ? 'good' : 'bad'}
        />
      )}
    </a>
  );
}

/** Each region serves its own dashboard. The switch opens the same list there. */
function RegionSwitch() {
  const all = useCollection(regions) ?? [];
  const here = all.find(({ local }) => local);
  if (here === undefined || all.length < 2) return null;
  return (
    <Menu
      label={`${w.region} ${here.name}`}
      trigger={
        <>
          <Icon name="public" />
          {here.name}
          <Icon name="expand" />
        </>
      }
    >
      <ActionButtons
        of={all.map(({ name, local, dashboard }) => ({
          label: name,
          icon: local ? 'check' : 'public',
          run: () => local || location.assign(new URL(`/${currentRoute().name}`, dashboard)),
        }))}
      />
    </Menu>
  );
}

function ProjectSelect() {
  const { project, projects = [] } = currentSession.value ?? {};
  return (
    <div class="project">
      <small aria-hidden="true">{w.project}</small>
      <select
        aria-label={w.project}
        title={w.project}
        value={project?.id}
        onChange={({ currentTarget: { value } }) =>
          finishAll()
            .then(() => changeProject(value))
            .catch(report)
        }
      >
        {projects.map(({ id, name }) => (
          <option key={id} value={id}>
            {name}
          </option>
        ))}
      </select>
    </div>
  );
}

async function finishAndLogOut(): Promise<void> {
  await finishAll();
  await logOut().catch((cause: unknown) => {
    throw new Error(`${w.log.stillIn} ${textOf(cause)}`, { cause });
  });
}

function UserMenu() {
  const name = currentSession.value?.user.name ?? '';
  return (
    <Menu
      label={w.nav.userMenu(name)}
      trigger={
        <>
          <Icon name="user" />
          <Name of={name} />
          <Icon name="expand" />
        </>
      }
    >
      <LanguageSelect />
      <ActionButtons
        of={[
          { label: w.nav.account, icon: 'user', run: () => go('/account') },
          { label: w.keys.title, icon: 'keyboard', run: showShortcuts },
          { label: w.log.out, icon: 'log-out', run: finishAndLogOut },
        ]}
      />
    </Menu>
  );
}
