/** The manual's side bar, which follows its table of contents. */
import { escapeHtml } from './markdown.ts';

export interface Part {
  readonly title: string;
  /** A group's title is empty where the part is a plain list. */
  readonly groups: readonly {
    readonly title: string;
    readonly pages: readonly { readonly title: string; readonly path: string }[];
  }[];
}

export function parseContents(markdown: string, contentsPath: string): Part[] {
  const groupOf = (title: string, text: string) => ({
    title,
    pages: [...text.matchAll(/\[([^\]]+)\]\(([^)#]+)\)/g)].map(([, name = '', href = '']) => ({
      title: name,
      path: new URL(href, `http://dashboard${contentsPath}`).pathname,
    })),
  });
  return markdown
    .split(/^## /m)
    .slice(1)
    .map((text) => {
      const rows = [...text.matchAll(/^\| ([^|]+) \|(.*\]\(.*)$/gm)];
      const groups = rows.map(([, title = '', links = '']) => groupOf(title, links));
      return {
        title: text.split('\n', 1)[0] ?? '',
        groups: groups[0] ? groups : [groupOf('', text)],
      };
    });
}

/**
 * The side bar needs no script: the part with the current page is open, and so are the short parts.
 */
export function renderSidebar(parts: readonly Part[], current: string): string {
  const sections = parts.map(({ title, groups }) => {
    const hasCurrent = groups.some(({ pages }) => pages.some(({ path }) => path === current));
    const lists = groups.map(({ title: subject, pages }) => {
      const links = pages.map(
        ({ title: name, path }) =>
          `<a href="${escapeHtml(path)}"${path === current ? ' aria-current="page"' : ''}>${escapeHtml(name)}</a>`,
      );
      return (subject && `<p>${escapeHtml(subject)}</p>`) + links.join('');
    });
    const open = hasCurrent || groups.length === 1 ? ' open' : '';
    return `<details${open}><summary>${escapeHtml(title)}</summary>${lists.join('')}</details>`;
  });
  return `<nav aria-label="Contents">${sections.join('')}</nav>`;
}
