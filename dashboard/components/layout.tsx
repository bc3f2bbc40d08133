/** The page skeleton and the blocks that pages are made of. */

import { type ComponentChildren, Fragment } from 'preact';
import { useEffect } from 'preact/hooks';
import { integer, w } from '../i18n/index.ts';
import type { Loading } from '../live/collection.ts';
import { withQuery } from '../routes.ts';
import { QueryDialog } from './dialog.tsx';
import { Icon, type IconName } from './icon.tsx';
import { Name } from './name.tsx';
import { useIsOffered } from './offered.ts';
import { LoadProblem } from './problem.tsx';

type Breadcrumb = readonly [label: string, href: string];

interface PageProps {
  readonly title: string;
  readonly parents?: readonly Breadcrumb[];
  readonly status?: ComponentChildren;
  readonly actions?: ComponentChildren;
  /** The primary button, and the panel that it opens at `?new`. */
  readonly create?: { readonly label: string; readonly form: ComponentChildren } | undefined;
  readonly children: ComponentChildren;
}

export function Page({ title, parents, status, actions, children, ...props }: PageProps) {
  const create = useIsOffered()({}) ? props.create : undefined;
  useEffect(() => {
    document.title = `${title} · ${w.product}`;
  }, [title]);
  return (
    <>
      <div>
        {parents && (
          <div class="breadcrumbs">
            {parents.map(([label, href]) => (
              <Fragment key={href}>
                <a href={href}>
                  <Name of={label} />
                </a>
                <Icon name="next" />
              </Fragment>
            ))}
          </div>
        )}
        <div class="title">
          <h1 title={title}>
            <bdi>{title}</bdi>
          </h1>
          {status}
          <div class="actions">
            {actions}
            {create && (
              <a class="button main" href={withQuery({ new: '' })}>
                <Icon name="add" />
                {create.label}
              </a>
            )}
          </div>
        </div>
      </div>
      {children}
      {create && <QueryDialog param="new">{create.form}</QueryDialog>}
    </>
  );
}

/** A detail page whose resource is still loading, failed to load, or does not exist. */
export function PendingPage({
  parent,
  source,
}: {
  readonly parent: Breadcrumb;
  readonly source: Loading;
}) {
  if (source.problem.value === undefined) return <LoadProblem of={source} />;
  return (
    <Page title={isMissing(source) ? w.notFound : parent[0]} parents={[parent]}>
      {isMissing(source) ? (
        <Empty icon="search" text={w.notFoundWhy} />
      ) : (
        <LoadProblem of={source} />
      )}
    </Page>
  );
}

export const isMissing = (source: Loading): boolean => source.problem.value?.status === 404;

interface SectionProps {
  readonly title: string;
  readonly hint?: string;
  readonly actions?: ComponentChildren;
  readonly children?: ComponentChildren;
}

export const Section = ({ title, hint, actions, children }: SectionProps) => (
  <section class="stack">
    <div>
      <div class="title">
        <h2>{title}</h2>
        {actions && <div class="actions">{actions}</div>}
      </div>
      {hint && <p class="muted">{hint}</p>}
    </div>
    {children}
  </section>
);

export const Card = (props: SectionProps) => (
  <div class="card">
    <Section {...props} />
  </div>
);

interface TabsProps {
  readonly labels: Readonly<Record<string, string>>;
  readonly current: string;
  readonly hrefOf: (tab: string) => string;
}

export const Tabs = ({ labels, current, hrefOf }: TabsProps) => (
  <div class="tabs">
    {Object.entries(labels).map(([tab, label]) => (
      <a key={tab} href={hrefOf(tab)} aria-current={tab === current}>
        {label}
      </a>
    ))}
  </div>
);

/** Labelled values. Empty values are left out. */
export const DetailList = ({
  of,
}: {
  readonly of: Readonly<Record<string, ComponentChildren>>;
}) => (
  <dl class="facts">
    {Object.entries(of)
      .filter(([, value]) => value || value === 0)
      .map(([label, value]) => (
        <Fragment key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </Fragment>
      ))}
  </dl>
);

export const Empty = ({ icon, text }: { readonly icon: IconName; readonly text: string }) => (
  <div class="empty">
    <Icon name={icon} />
    <p>{text}</p>
  </div>
);

interface TileProps {
  readonly label: string;
  readonly icon: IconName;
  readonly value: string | number | undefined;
  readonly href?: string;
  readonly children?: ComponentChildren;
}

export function Tile({ label, icon, value = '–', href, children }: TileProps) {
  const content = (
    <>
      {label}
      <Icon name={icon} />
      <strong>{typeof value === 'number' ? integer(value) : value}</strong>
      {children}
    </>
  );
  return href === undefined ? (
    <div class="tile">{content}</div>
  ) : (
    <a class="tile" href={href}>
      {content}
    </a>
  );
}

interface MeterProps {
  readonly label?: string;
  readonly used: number;
  readonly max: number | undefined;
  readonly format?: ((value: number) => string) | undefined;
}

const nearlyFull = 0.9;

export function Meter({ label, used, max, format = integer }: MeterProps) {
  const text = max === undefined ? format(used) : w.home.of(format(used), format(max));
  return (
    <div class={max !== undefined && used >= max * nearlyFull ? 'meter full' : 'meter'}>
      {label && <span>{label}</span>}
      <span class="muted">{text}</span>
      {max !== undefined && <progress max={max || 1} value={used} aria-label={label ?? text} />}
    </div>
  );
}
