// Starts the scripts of a page. Every page also works without them.

import { followChanges } from './events.js';
import { showLocalTimes } from './load.js';
import './chart.js';
import './controls.js';
import './counts.js';
import './dialogs.js';
import './editor.js';
import './filters.js';
import './keys.js';
import './search.js';

// After a failed OIDC login, the URL can have an unused code, which someone could ask the person to send them.
const loginForm = document.querySelector('form.login');
if (loginForm && location.pathname.endsWith('/login/oidc/callback')) history.replaceState(null, '', loginForm.action);

showLocalTimes(document);
if (document.body.dataset.revision) followChanges();
