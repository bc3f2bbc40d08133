/** Components that are loaded on first use. */
import { useSignal } from '@preact/signals';
import type { ComponentType } from 'preact';
import { useEffect } from 'preact/hooks';
import { fetchChecked } from '../api/http.ts';
import { w } from '../i18n/index.ts';
import { Button } from './button.tsx';

const reloaded = 'reloaded';
const windowMs = 60_000;
/** A change of the network's addresses can fail the reloaded page's scripts too. */
const reloadsMax = 3;

/** Browsers cache a failed import, so reload once the cloud responds, but not endlessly. */
async function reload(): Promise<boolean> {
  const times = (sessionStorage.getItem(reloaded) ?? '').split(' ');
  const recent = times.filter((ms) => Date.now() - Number(ms) < windowMs);
  if (recent.length >= reloadsMax) return false;
  await fetchChecked('/session');
  sessionStorage.setItem(reloaded, [...recent, Date.now()].join(' '));
  location.reload();
  return true;
}

export function lazy<P extends object>(load: () => Promise<ComponentType<P>>): ComponentType<P> {
  let Found: ComponentType<P> | undefined;
  return (props: P) => {
    const state = useSignal<'coming' | 'there' | 'missing'>(Found ? 'there' : 'coming');
    useEffect(() => {
      if (state.value !== 'coming') return;
      load()
        .then((found) => {
          Found = found;
          state.value = 'there';
        })
        .catch(async () => {
          const isComing = await reload().catch(() => false);
          if (!isComing) state.value = 'missing';
        });
    }, []);
    if (state.value === 'missing')
      return (
        <p class="problem" role="alert">
          {w.noConnection}{' '}
          <Button needs="nothing" do={() => location.reload()}>
            {w.tryAgain}
          </Button>
        </p>
      );
    return state.value === 'there' && Found !== undefined ? <Found {...props} /> : null;
  };
}
