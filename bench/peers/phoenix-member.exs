# A node with Phoenix.Tracker as a service registry. `MemberCommands` in system.ts describes the commands.
#
# A service is a topic, and each instance is one presence in it. All options have their defaults.

defmodule Bench.Tracker do
  use Phoenix.Tracker

  def init(_opts), do: {:ok, nil}

  # The tracker applies the changes after this call, so another process looks at them.
  def handle_diff(_diff, state) do
    send(Bench.Observer, :changed)
    {:ok, state}
  end
end

defmodule Bench.Registry do
  def register(service, instance \\ 0) do
    meta = %{address: "#{service}:#{4000 + instance}"}
    {:ok, _} = Phoenix.Tracker.track(Bench.Tracker, Process.whereis(Bench.Observer), service, "#{node()}-#{instance}", meta)
  end

  def lookup(service) do
    case Phoenix.Tracker.list(Bench.Tracker, service) do
      [{_key, %{address: address}} | _] -> address
      [] -> nil
    end
  end

  def list(service), do: for({_key, %{address: address}} <- Phoenix.Tracker.list(Bench.Tracker, service), do: address)
end

# Notes when lookups first do what `expect` says.
defmodule Bench.Observer do
  use GenServer

  def start_link(_), do: GenServer.start_link(__MODULE__, nil, name: __MODULE__)

  def init(_), do: {:ok, %{}}

  def handle_call({:expect, service, present?}, _from, expected) do
    {:reply, 0, check(Map.put(expected, service, {present?, nil, nil}))}
  end

  def handle_call({:seen_at, service}, from, expected) do
    case expected[service] do
      {_, nil, _} -> {:noreply, Map.update!(expected, service, &put_elem(&1, 2, from))}
      {_, at, _} -> {:reply, at, expected}
    end
  end

  def handle_info(:changed, expected), do: {:noreply, check(expected)}

  defp check(expected) do
    Map.new(expected, fn
      {service, {present?, nil, from}} ->
        address = Bench.Registry.lookup(service)
        if address not in [nil, "#{service}:4000"], do: raise("#{service} is at #{address}")
        if (address != nil) == present?, do: {service, seen(present?, from)}, else: {service, {present?, nil, from}}

      seen ->
        seen
    end)
  end

  defp seen(present?, from) do
    at = Bench.Clock.now()
    if from != nil, do: GenServer.reply(from, at)
    {present?, at, nil}
  end
end

defmodule Bench.Commands do
  def run("register", [service]) do
    at = Bench.Clock.now()
    Bench.Registry.register(service)
    at
  end

  def run("expect", [service, present]), do: GenServer.call(Bench.Observer, {:expect, service, present == "1"})

  def run("seenAt", [service]), do: GenServer.call(Bench.Observer, {:seen_at, service}, :infinity)

  def run("lookupNs", [services]) do
    count = String.to_integer(services)
    names = for index <- 0..(count - 1), do: "known-#{index}"
    for name <- names, Bench.Registry.lookup(name) != "#{name}:4000", do: raise("no lookup finds #{name}")
    names = List.to_tuple(names)
    Bench.Clock.median(fn turn -> Bench.Registry.lookup(elem(names, rem(turn, count))) end)
  end

  # There is no server to ask.
  def run("askNs", [_services]), do: 0

  def run("listNs", [instances]) do
    count = String.to_integer(instances)
    for instance <- 0..(count - 1), do: Bench.Registry.register("listed", instance)
    expected = for instance <- 0..(count - 1), do: "listed:#{4000 + instance}"
    if Enum.sort(Bench.Registry.list("listed")) != Enum.sort(expected), do: raise("the list is not complete")
    Bench.Clock.median(fn _ -> Bench.Registry.list("listed") end)
  end

  def run("close", []) do
    at = Bench.Clock.now()
    Phoenix.Tracker.graceful_permdown(Bench.Tracker)
    at
  end
end

{:ok, _} = Bench.Observer.start_link(nil)
Bench.Member.run(Bench.Tracker, Bench.Commands)
