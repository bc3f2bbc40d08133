/** Renders the manual's Markdown. Embedded HTML is shown as text. */
import { Marked, Renderer } from 'marked';

/** Whether a link's target can be opened. Other links are shown as plain text. */
export type IsReachable = (target: string) => boolean;

export const escapeHtml = (text: string): string =>
  text.replaceAll(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);

export function renderMarkdown(markdown: string, isReachable: IsReachable): string {
  const anchors = new Set<string>();
  // A renderer that returns false leaves the token to the library.
  return new Marked({
    tokenizer: { html: () => undefined, tag: () => undefined, url: () => undefined },
    renderer: {
      heading({ depth, text, tokens }) {
        const id = addAnchor(anchors, text);
        return `<h${depth} id="${id}">${this.parser.parseInline(tokens)}</h${depth}>`;
      },
      link({ href, tokens }) {
        return isReachable(href) ? false : this.parser.parseInline(tokens);
      },
      image: ({ href, text }) => (isReachable(href) ? false : escapeHtml(text)),
      // Code and tables can scroll, so the keyboard must reach them.
      code: ({ text }) => `<pre tabindex="0"><code>${escapeHtml(text)}</code></pre>`,
      table(token) {
        return `<div class="grid" tabindex="0">${Renderer.prototype.table.call(this, token)}</div>`;
      },
    },
  }).parse(markdown, { async: false });
}

/** Anchors are formed as on GitHub, so that the same links work in both places. */
export function addAnchor(anchors: Set<string>, title: string): string {
  const slug = title
    .toLowerCase()
    .replaceAll(/\]\(.*?\)|[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');
  let id = slug;
  for (let repeat = 1; anchors.has(id); repeat++) id = `${slug}-${repeat}`;
  anchors.add(id);
  return id;
}
