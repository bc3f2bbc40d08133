/** The actions of a resource: a few buttons, and a menu for the rest. */

import { signal, useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';
import { w } from '../i18n/index.ts';
import type { Named } from '../live/collection.ts';
import { deleteLater } from '../live/pending-deletes.ts';
import { Button } from './button.tsx';
import { Icon, type IconName } from './icon.tsx';
import { type Needing, useIsOffered } from './offered.ts';

export interface Action extends Needing {
  readonly label: string;
  readonly icon?: IconName;
  readonly run: () => unknown;
  readonly disabled?: boolean;
  readonly isDangerous?: boolean;
  /** Shown beside the menu instead of in it, except on a phone. */
  readonly isInline?: boolean;
}

export type ActionList = readonly (Action | false)[];

/** Returns a function that keeps the actions which the user may take. */
export function useOffered(): (actions: ActionList) => readonly Action[] {
  const isOffered = useIsOffered();
  return (actions) => actions.filter((action) => action !== false).filter(isOffered);
}

/** Deletes after a delay in which the deletion can be undone. */
export const deleteAction = (
  resource: Named,
  remove: (id: string, keepalive: boolean) => Promise<unknown>,
  isReused = false,
): Action => ({
  label: w.delete,
  icon: 'delete',
  isInline: true,
  isDangerous: true,
  run: () => deleteLater({ ...resource, isReused }, (keepalive) => remove(resource.id, keepalive)),
});

export const ActionButtons = ({ of }: { readonly of: ActionList }) => (
  <>
    {of
      .filter((action) => action !== false)
      .map(({ label, icon, run, disabled, isDangerous, needs }) => (
        <Button
          key={label}
          kind={isDangerous ? 'danger' : 'plain'}
          icon={icon}
          disabled={disabled}
          needs={needs}
          do={run}
        >
          {label}
        </Button>
      ))}
  </>
);

const phone = matchMedia('(max-width: 760px)');
export const isPhone = signal(phone.matches);
phone.addEventListener('change', () => (isPhone.value = phone.matches));

/** The buttons of a detail page. A phone has room for two, and a menu for the rest. */
export function PageActions({ of, name }: { readonly of: ActionList; readonly name: string }) {
  const all = useOffered()(of);
  if (!isPhone.value || all.length <= 3) return <ActionButtons of={all} />;
  return (
    <>
      <ActionButtons of={all.slice(0, 2)} />
      <RowActions of={all.slice(2)} name={name} />
    </>
  );
}

export function RowActions({ of, name }: { readonly of: ActionList; readonly name: string }) {
  const all = useOffered()(of);
  const inMenu = all.filter(({ isInline }) => !isInline || (isPhone.value && all.length > 1));
  return (
    <div class="actions">
      {all
        .filter((action) => !inMenu.includes(action))
        .map(({ label, icon, run, disabled, needs }) => (
          <Button
            key={label}
            kind="quiet"
            icon={icon}
            label={`${label} ${name}`}
            disabled={disabled}
            needs={needs}
            do={run}
          >
            {label}
          </Button>
        ))}
      {inMenu.length > 0 && (
        <Menu
          label={w.actionsFor(name)}
          trigger={
            <>
              <span class="label">{w.moreActions}</span>
              <Icon name="expand" />
            </>
          }
        >
          <ActionButtons of={inMenu} />
        </Menu>
      )}
    </div>
  );
}

interface MenuProps {
  readonly label: string;
  readonly trigger: ComponentChildren;
  readonly children: ComponentChildren;
}

const marginPx = 4;

export function Menu({ label, trigger, children }: MenuProps) {
  const id = useId();
  const button = useRef<HTMLButtonElement>(null);
  const popover = useRef<HTMLDivElement>(null);
  const isOpen = useSignal(false);
  useLayoutEffect(() => {
    const menu = popover.current;
    if (!isOpen.value || menu === null || button.current === null) return;
    const { top, bottom, right } = button.current.getBoundingClientRect();
    const fitsBelow = bottom + menu.offsetHeight + marginPx < innerHeight;
    menu.style.top = `${Math.max(0, fitsBelow ? bottom + marginPx : top - menu.offsetHeight - marginPx)}px`;
    menu.style.left = `${Math.max(marginPx, right - menu.offsetWidth)}px`;
  }, [isOpen.value]);
  return (
    <>
      <button
        ref={button}
        type="button"
        class="quiet"
        aria-label={label}
        title={label}
        popovertarget={id}
      >
        {trigger}
      </button>
      <div
        ref={popover}
        id={id}
        class="menu"
        popover="auto"
        onToggle={({ currentTarget }) => (isOpen.value = currentTarget.matches(':popover-open'))}
        onClickCapture={({ target, currentTarget }) => {
          if (target instanceof Element && target.closest('button, a') !== null)
            currentTarget.hidePopover();
        }}
      >
        {isOpen.value && children}
      </div>
    </>
  );
}
