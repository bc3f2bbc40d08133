/** The dashboard's entry point. */
import { render } from 'preact';
import { findSession } from './api/session.ts';
import { report } from './components/toasts.tsx';
import { formatDateTime } from './i18n/index.ts';
import { listen } from './live/socket.ts';
import { App } from './pages/app.tsx';
import { followLinks } from './routes.ts';

followLinks();
listen();
addEventListener('beforeprint', () => {
  // A printout shows when it was made.
  document
    .querySelector('main')
    ?.setAttribute('data-printed', formatDateTime(new Date().toISOString()));
});
const root = document.getElementById('app');
if (root !== null) render(<App />, root);
findSession().catch(report);
