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

showLocalTimes(document);
if (document.body.dataset.revision) followChanges();
