/** Gives a table the roomiest layout in which all its columns and actions are in view. */

import type { RefObject } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { isPhone } from './actions.tsx';

/** `table.css` defines these layouts. As `cards`, each row wraps, so any content fits. */
const layouts = ['wide', 'compact', 'tight'] as const;
/** A higher row has a text that is squeezed into a narrow column. */
const rowHeightMax = 200;

function chooseLayout(frame: HTMLElement): void {
  // A page that got shorter during the trials would lose its scroll position.
  frame.style.minHeight = `${frame.offsetHeight}px`;
  const fits = (layout: string) => {
    frame.dataset.layout = layout;
    return (
      frame.scrollWidth <= frame.clientWidth &&
      [...frame.querySelectorAll('tr')].every((row) => row.offsetHeight <= rowHeightMax)
    );
  };
  if (isPhone.peek() || !layouts.some(fits)) frame.dataset.layout = 'cards';
  frame.style.minHeight = '';
}

export function useFittingLayout(): RefObject<HTMLDivElement | null> {
  const frame = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const element = frame.current;
    if (element === null) return;
    // Cells also change by themselves. An observer's callback must not resize what it observes.
    let request = 0;
    const observer = new ResizeObserver(() => {
      cancelAnimationFrame(request);
      request = requestAnimationFrame(() => chooseLayout(element));
    });
    // An observer reports each element once at its start, which covers every rendering.
    for (const one of [element, ...element.children]) observer.observe(one);
    if (element.scrollWidth > element.clientWidth || !element.dataset.layout) chooseLayout(element);
    return () => {
      observer.disconnect();
      cancelAnimationFrame(request);
    };
  });
  return frame;
}
