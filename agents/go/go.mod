module unpublished.invalid/quorate/agents/go

go 1.25
