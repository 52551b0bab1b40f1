# Asks Elixir about random requirements. Each line is a requirement, and an x for each version that it matches.
# elixir test/registry/versions/elixir-answers.exs > test/registry/versions/elixir-answers.txt
:rand.seed(:exsss, 1)

versions = ~w(0.9.0 1.0.0-rc.1 1.0.0 1.1.0 1.1.2+b 1.2.0-rc.1 1.2.0 2.0.0-rc.1 2.0.0-rc.2 2.0.0 2.1.1 3.0.0)
operands = ~w(1.0.0 1.1.0 1.1.2 1.2.0 2.0.0-rc.2 2.0.0 2.1.0 2.1.1+b 3.0.0)

condition = fn ->
  operator = Enum.random(~w(== != > >= < <= ~> ~>))
  short = if operator == "~>", do: ~w(0.9 1.0 1.1 1.2-rc.1 2.0 2.1), else: []
  operator <> Enum.random(["", " ", " "]) <> Enum.random(operands ++ short)
end

IO.puts("Elixir #{System.version()}: #{Enum.join(versions, " ")}")

for _ <- 1..300 do
  more = for _ <- 1..Enum.random(0..4)//1, do: Enum.random([" and ", " or "]) <> condition.()
  requirement = Enum.join([condition.() | more])
  IO.puts("#{requirement}: #{Enum.map_join(versions, &if(Version.match?(&1, requirement), do: "x", else: "."))}")
end
