import { render } from 'preact'
import { App } from './app.tsx'
import { Api } from './data/api.ts'
import { Store } from './data/store.ts'
import { clock } from './ui/clock.ts'
import { readToken } from './ui/token-form.tsx'

const root = document.getElementById('page') ?? document.body
const api = new Api(readToken)
const store: Store = new Store({
  api,
  clock,
  random: { next: () => Math.random() },
  onChange: (state) => render(<App api={api} store={store} state={state} />, root),
})

const followVisibility = (): void => (document.hidden ? store.pause() : store.start())
document.addEventListener('visibilitychange', followVisibility)
followVisibility()
