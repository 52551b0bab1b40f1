# What all measured Erlang nodes share. line-member.ts is the other side.

defmodule Bench.Clock do
  # CLOCK_MONOTONIC in ms, as in the other processes of the measurement.
  def now do
    source = :erlang.system_info(:os_monotonic_time_source)
    System.convert_time_unit(source[:time], :native, :nanosecond) / 1.0e6
  end

  # Returns the median time of a call, in ns. Calls it in batches for a second.
  def median(fun) do
    for _ <- 1..1000, do: fun.(0)
    times = batches(fun, System.monotonic_time(:millisecond) + 1000, [])
    times |> Enum.sort() |> Enum.at(div(length(times), 2))
  end

  defp batches(fun, until, times) do
    start = System.monotonic_time(:nanosecond)
    repeat(fun, 100)
    time = (System.monotonic_time(:nanosecond) - start) / 100
    if System.monotonic_time(:millisecond) < until, do: batches(fun, until, [time | times]), else: [time | times]
  end

  defp repeat(_fun, 0), do: :ok

  defp repeat(fun, times) do
    fun.(times)
    repeat(fun, times - 1)
  end
end

defmodule Bench.Member do
  # Starts a tracker with default options, and connects to the seeds. Then reads commands from the standard input, as lines
  # like `7 register known-1`, and answers with lines like `7 ok 123.45`.
  def run(tracker, commands) do
    {:ok, _} = Phoenix.PubSub.Application.start(:normal, [])
    {:ok, _} = Supervisor.start_link([{Phoenix.PubSub, name: Bench.PubSub}], strategy: :one_for_one)
    {:ok, _} = Phoenix.Tracker.start_link(tracker, [], name: tracker, pubsub_server: Bench.PubSub)
    for seed <- System.argv(), do: true = Node.connect(String.to_atom(seed))
    IO.puts("0 ok 0")
    serve(commands)
  end

  defp serve(commands) do
    case IO.gets("") do
      line when is_binary(line) ->
        [id, name | args] = String.split(line)
        spawn(fn -> IO.puts("#{id} #{answer(commands, name, args)}") end)
        serve(commands)

      # The parent process has ended.
      _ ->
        System.halt(3)
    end
  end

  defp answer(commands, name, args) do
    "ok #{commands.run(name, args)}"
  catch
    _kind, error -> "error #{inspect(error)}"
  end
end
